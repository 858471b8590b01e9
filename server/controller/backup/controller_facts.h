// ClusterFacts from the state machines of the controller's group and from the stores' reports.
#pragma once

#include <functional>

#include "mapreduce/coordinator/state/machine.h"
#include "server/auth/access_machine.h"
#include "server/cluster/records/pins.h"
#include "server/cluster/records/restore_machine.h"
#include "server/cluster/records/schedule_machine.h"
#include "server/controller/backup/cluster_facts.h"
#include "server/controller/cluster/controller_role.h"

namespace kvd::node {

class ControllerFacts : public ClusterFacts {
 public:
  // All outlive the facts.
  struct Sources {
    ClusterId cluster;
    const ControllerRole* controller;
    const jobs::State* jobs;
    const acl::AccessMachine* access;
    const PinMachine* pins;
    const ScheduleMachine* schedules;
    const RestoreMachine* restores;
    const StandbyMachine* standby;
    const InheritedMachine* inherited;
    std::function<Timestamp()> issued;
  };
  explicit ControllerFacts(const Sources& sources) : sources_(sources) {}

  void SetTime(Timestamp time);
  // Updates the other fields, in a time proportional to the number of groups.
  void Refresh();

  std::vector<KeyRange> CutKeys() const override;
  std::vector<StoreId> StoresFor(const std::string* key) const override;
  void FillRecords(internal::v1::BackupManifest* manifest) const override;

 private:
  const Sources sources_;
};

}  // namespace kvd::node
