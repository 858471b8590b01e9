// The controller leader's part in restores: handles their requests, runs a driver for each, and
// logs their progress. Lives on the store's loop.
#pragma once

#include <list>

#include "server/controller/restore/restore_driver.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"

namespace kvd::node {

class RestoreRole : public LeaderRole {
 public:
  // All pointers outlive it. `group` is the controller's.
  RestoreRole(RestoreContext context, shard::DataGroup* group, const RestoreMachine* machine,
              const shardctrler::State* cluster)
      : context_(std::move(context)),
        group_(group),
        machine_(machine),
        cluster_(cluster),
        log_(context_.loop, group, cluster) {}

  // Several times a second.
  void Tick() override;
  // Responds with a ScheduleResponse. Requires: the group is ready.
  void Handle(const internal::v1::RestoreRequest& request, const StoreDone& done);

 private:
  // Makes the drivers agree with the term.
  void UpdateDrivers();
  RestoreDriver* DriverOf(uint64_t id);
  bool IsLogged(uint64_t id) const;
  absl::Status Start(const RestoreRecord& record);
  // Handles `begin_cluster` and `dismiss`.
  void ChangeMark(const internal::v1::RestoreRequest& request, const StoreDone& done);
  // Copies the state of the cluster's restore into the mark, or removes the mark.
  void UpdateMark();
  bool IsMarkLogged() const;
  void LogChanges();
  // The logged state of the restore; of all restores if `id` is 0.
  wire::StoreResponse Describe(uint64_t id);

  const RestoreContext context_;
  shard::DataGroup* const group_;
  const RestoreMachine* const machine_;
  const shardctrler::State* const cluster_;
  Term term_;                         // of the drivers
  std::list<RestoreDriver> drivers_;  // the oldest first
  v1::IncompleteRestore mark_;        // `began` is 0 unless the cluster is incomplete
  uint64_t cluster_restore_ = 0;      // the ID of the detached restore that is running
  bool logging_ = false;
  MachineLog log_;  // last: its destructor calls back, with errors
};

}  // namespace kvd::node
