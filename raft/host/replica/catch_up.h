// Tracks the followers of one replica that are behind, reads the log for them, and slows writes
// until they catch up: docs/internals/replication/catch-up.md.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "raft/catchup/replay_pace.h"
#include "raft/host/replica/cold_entries.h"
#include "raft/host/replica/outgoing_snapshots.h"

namespace kvd::raft {

class CatchUp : public LogReader {
 public:
  CatchUp(ReplicaState* replica, const OutgoingSnapshots* snapshots);

  std::optional<std::vector<EntryPtr>> Read(Index from, Index end, size_t bytes_max) const override;

  void Tick() { replay_pace_.Refill(replica_.options.tick_interval); }
  // On a leader, updates the replays and the write limit. `elapsed`: since the last call.
  void WatchFollowers(Duration elapsed);
  void OnLeadershipLost();
  // Heartbeat replies carry a follower's compaction debt to the leader.
  void Annotate(Message* m) const;
  void OnMessage(const Message& m);

  // True if it has kept the message for TakeDelayedReply.
  bool DelaysReply(const Message& m);
  // Returns the delayed acknowledgement once this follower has applied enough.
  std::optional<Message> TakeDelayedReply();

  bool has_replays() const { return !replays_.empty(); }
  // See Host.
  void AddCopies(std::vector<CopyProgress>* copies) const;
  void AddCopyDemand(CopyDemand* demand) const;
  StoreId Straggler() const;
  bool IsCaughtUp() const;
  bool IsDegraded() const;
  uint64_t write_limit() const { return write_limit_; }

 private:
  struct Replay {
    CopyProgress copy;
    uint64_t first_offset = 0;  // see LogSize::OffsetOf
    double rate = 0;            // bytes per second, recently
    Duration slow_for{};        // since the rate last exceeded HostOptions::write_rate_floor
  };

  void PaceReplays(Duration elapsed);
  void TrackReplay(ReplicaId peer, Duration elapsed);
  bool HasApplyBacklog() const;

  ReplicaState& replica_;
  const OutgoingSnapshots& snapshots_;
  mutable ColdEntries cold_entries_;
  // Of a leader: the followers that are far behind, and catch up from the log.
  std::map<ReplicaId, Replay> replays_;
  std::map<ReplicaId, double> follower_debts_;  // see DiskPressure::compaction_debt
  mutable ReplayPace replay_pace_;
  Index watched_commit_;                  // at the last WatchFollowers
  uint64_t write_limit_ = 0;              // bytes per second; 0: none
  MonotonicTime degraded_at_ = kLongAgo;  // when a voter was last unresponsive or far behind
  // The acknowledgement that waits until this follower has applied more of its log.
  std::optional<Message> delayed_reply_;
};

}  // namespace kvd::raft
