// Runs a data group's background work ten times a second, and less often while the group is idle.
#pragma once

#include <memory>

#include "server/group/gap_search.h"
#include "server/group/handlers/handlers.h"
#include "server/group/hidden_purge.h"
#include "server/group/layer_maintenance.h"
#include "server/group/overdue_search.h"
#include "server/group/proposer.h"
#include "server/group/shard_sizes.h"

namespace kvd::shard {

class PeriodicTasks {
 public:
  PeriodicTasks(ReplicaState* replica, Handlers* handlers, Proposer* proposer,
                Timestamps* timestamps, ShardSizes* sizes, LayerMaintenance* layers)
      : replica_(*replica),
        handlers_(handlers),
        proposer_(proposer),
        timestamps_(timestamps),
        sizes_(sizes),
        layers_(layers) {}

  void Start();
  void Stop() { timer_.reset(); }
  // Returns to the usual interval if there is new work.
  void Wake() {
    if (resting_ && replica_.attached) Schedule();
  }
  void OnRoleChange() { task_in_flight_ = false; }

 private:
  void Schedule();
  bool IsIdle();
  void Run();
  void YieldIfLow();
  void ProposeNextTask();

  ReplicaState& replica_;
  Handlers* const handlers_;
  Proposer* const proposer_;
  Timestamps* const timestamps_;
  ShardSizes* const sizes_;
  LayerMaintenance* const layers_;
  GapSearch gaps_{&replica_};
  HiddenPurge purge_{&replica_};
  OverdueSearch overdue_{&replica_, &handlers_->expiry};
  std::unique_ptr<Timer> timer_;
  Index scheduled_at_;    // the applied index when the timer was set
  bool resting_ = false;  // the timer is set for longer than usual
  bool task_in_flight_ = false;
};

}  // namespace kvd::shard
