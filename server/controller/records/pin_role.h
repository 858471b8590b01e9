// The controller leader's part in pins. Lives on the store's loop.
#pragma once

#include "server/cluster/records/pins.h"
#include "server/cluster/routing/store_caller.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"

namespace kvd::node {

class PinRole : public LeaderRole {
 public:
  // All given outlive it.
  PinRole(Loop* loop, shard::DataGroup* group, const PinMachine* machine,
          const shardctrler::State* cluster)
      : group_(group), machine_(machine), cluster_(cluster), log_(loop, group, cluster) {}

  void Tick() override { log_.Tick(); }
  // Requires: the group is ready.
  void Handle(const v1::PinRequest& request, const StoreDone& done);
  // The highest safe point that the pins and the setting history-retention-s allow; 0 while a pin
  // is on its way to the log.
  Timestamp Lowest() const;

 private:
  void HandleHistory(const v1::PinRequest::History& request, const StoreDone& done);

  shard::DataGroup* const group_;
  const PinMachine* const machine_;
  const shardctrler::State* const cluster_;
  size_t proposed_ = 0;
  MachineLog log_;
};

}  // namespace kvd::node
