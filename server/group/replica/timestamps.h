// The leader's time, and how far ahead of it a client's timestamp may be. Lives on the group's
// loop.
#pragma once

#include <functional>
#include <string_view>

#include "server/group/replica/cluster_clock.h"
#include "server/group/replica/group_clock.h"
#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class Timestamps {
 public:
  explicit Timestamps(const ReplicaState* replica) : replica_(*replica) {}

  // Consulted before a timestamp is rejected as too far ahead. Null: only this group's clock
  // counts. Outlives the group.
  void SetClusterClock(ClusterClock* clock) { cluster_clock_ = clock; }
  void OnRoleChange() { clock_.Restart(); }

  // Milliseconds since the Unix epoch, by the voters' wall clocks.
  uint64_t PhysicalMillis();
  // The leader's time, which advances also when nothing is written.
  Timestamp Now() { return std::max(replica_.meta.clock, TimestampFromMillis(PhysicalMillis())); }
  // The group's highest timestamp that this replica knows, applied or not. A leader's time counts
  // as issued, because jobs read their input at it.
  Timestamp IssuedHere();

  // Whether a client's timestamp is above the highest one known to be acceptable.
  bool IsAhead(Timestamp given, uint64_t physical_millis) const;
  // For a timestamp that IsAhead: calls back with OK if the cluster has issued it. `field` names it
  // in the error.
  void CheckAhead(std::string_view field, Timestamp given, std::function<void(absl::Status)> done);

 private:
  Timestamp AheadMax(uint64_t physical_millis) const;

  const ReplicaState& replica_;
  GroupClock clock_;
  ClusterClock* cluster_clock_ = nullptr;
};

}  // namespace kvd::shard
