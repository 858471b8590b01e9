// Truncates the log of one replica, and retains on disk the truncated entries that other members
// still need: docs/internals/replication/catch-up.md.
#pragma once

#include "raft/host/replica/outgoing_snapshots.h"

namespace kvd::raft {

// A follower that is only slightly behind needs no snapshot, however full the disk is.
inline constexpr uint64_t kRetentionShareMin = 20 << 20;

class Truncator {
 public:
  // The log on disk begins after `retained_start`.
  Truncator(ReplicaState* replica, const OutgoingSnapshots* snapshots, Index retained_start)
      : replica_(*replica), snapshots_(*snapshots), needed_after_(retained_start) {}

  // On a leader, determines the entries that the members need.
  void UpdateNeeded();
  // Heartbeats carry the result to the followers.
  void Annotate(Message* m) const;
  void OnMessage(const Message& m);
  void OnRoleChange() { retention_exceeded_ = false; }
  // Tries to truncate the log if the interval has passed (`due`), or if the log has grown enough.
  void Tick(bool due);

 private:
  uint64_t RetentionLimit(uint64_t needed_bytes) const;
  Index ChooseStart() const;
  Index ChooseRetainedStart(Index start);
  void MaybeTruncate();

  ReplicaState& replica_;
  const OutgoingSnapshots& snapshots_;
  // Some member may need the entries after this index. Followers learn it from heartbeats.
  Index needed_after_;
  bool needed_by_snapshot_ = false;
  bool retention_exceeded_ = false;  // needed entries were discarded since the role last changed
  uint64_t log_bytes_checked_ = 0;   // the size of the log after the last attempt to truncate it
};

}  // namespace kvd::raft
