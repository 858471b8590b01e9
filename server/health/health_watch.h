// What this store sees of its own health. It looks each second, and keeps since when a replica has
// been behind or a group without a leader. Lives on the host's loop.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/periodic_timer.h"
#include "raft/host/host_set.h"
#include "server/health/store_troubles.h"

namespace kvd::health {

class HealthWatch {
 public:
  // Fills in what the host does not know: disk, damage, replicas set aside.
  using Fill = std::function<void(StoreView*)>;

  // Both outlive it, or Stop().
  HealthWatch(Loop* loop, raft::HostSet* host, StoreId self, Fill fill)
      : loop_(loop), host_(host), self_(self), fill_(std::move(fill)) {}

  void Start();
  // Before the host ends.
  void Stop() { timer_.Stop(); }

  // As of now.
  std::vector<Trouble> Troubles() const;
  // Of the wall clock here, from the median of the voters, in the group where they differ most.
  int64_t ClockAheadMillis() const;
  // A line for each trouble, as of the last look. Thread-safe.
  std::string Lines() const;

 private:
  struct Known {
    Index committed;  // when it looked last
    MonotonicTime led_at;
    MonotonicTime applied_at;                   // when it had applied what was committed before
    std::map<ReplicaId, MonotonicTime> had_at;  // the same of followers, while this replica leads
  };

  void Look();
  void Note(GroupId group, MonotonicTime now);
  GroupView ViewOf(GroupId group) const;

  Loop* const loop_;
  raft::HostSet* const host_;
  const StoreId self_;
  const Fill fill_;
  std::map<GroupId, Known> known_;
  MonotonicTime disk_short_at_ = kLongAgo;
  PeriodicTimer timer_;
  mutable Mutex mutex_;
  std::string lines_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::health
