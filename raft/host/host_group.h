// The host's book-keeping for one group. Private to the host.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "raft/catchup/replay_pace.h"
#include "raft/host/cold_entries.h"
#include "raft/host/host.h"
#include "raft/host/log_size.h"

namespace kvd::raft {

struct Host::Group : public LogReader {
  struct Pending {
    Index index;
    Term term;
    std::unique_ptr<Proposal> proposal;
    // Whether the entry is what was proposed, not another leader's at the same index.
    bool Is(const Entry& entry) const { return index == entry.index && term == entry.term; }
  };
  struct WaitingRead {
    ReadTicket ticket;
    ReadCallback read;
  };
  struct Receiving {
    uint64_t snapshot_id = 0;
    uint64_t next = 0;    // chunk to be taken in
    uint64_t staged = 0;  // chunks that the state machine has taken in, all before this one
    std::unique_ptr<SnapshotStage> stage;
    ReplicaId from;
    Term term;  // of the leader that sends it; 0: of none
    MonotonicTime progress_at;
    std::map<uint64_t, SnapshotChunk> early;  // chunks that have overtaken `next`
  };
  // What a follower told last of its state, in the term that it said it in.
  struct Peer {
    Term term;
    MonotonicTime sent_at;  // of what it answered
    MonotonicTime heard_at;
    uint64_t asks = 0;  // the number of its asking for leave; 0: it does not ask
    uint64_t life = 0;
    bool needs_state = false;
    bool damaged = false;
  };
  // Whom this leader lets give its state up, until it has one again.
  struct Leave {
    Term term;
    ReplicaId to;
    uint64_t number = 0;
    uint64_t life = 0;
    MonotonicTime given_at;
  };
  const Peer* Known(ReplicaId peer) const;

  std::optional<std::vector<EntryPtr>> Read(Index from, Index end, size_t bytes_max) const override;

  uint64_t RetainedBytes() const {
    return log_size.BytesBetween(core->log().retained_start(), core->log().start());
  }

  GroupId id;
  std::unique_ptr<ColdEntries> cold_entries;
  StateMachine* state_machine = nullptr;
  std::unique_ptr<Core> core;
  // Where replicas that wrote to this one live.
  std::map<ReplicaId, StoreId> correspondents;
  bool dirty = false;
  bool led = false;
  Term led_term;
  Term transfer_term;          // of the last election that a leader has requested
  ReplicaId announced_leader;  // by StateMachine::OnLeaderKnown; 0 while the leadership changes
  bool tombstone_written = false;
  Index log_end_at_start;
  bool damage_reported = false;
  // The state machine takes nothing for now.
  bool stalled = false;
  // Given out by the core and not applied yet: the state machine waits for the disk.
  std::vector<EntryPtr> committed;
  std::unique_ptr<Timer> stall_timer;
  // The state is damaged: nothing is applied any more, while the log goes on.
  bool halted = false;
  // To give up a damaged state. Each asking has a number of its own: what allowed an earlier one is
  // worth nothing, however late it comes.
  bool asks_leave = false;
  uint64_t asks_taken_back = 0;
  Term leave_term;  // in which it was given
  uint64_t AskNumber() const { return core->life() + asks_taken_back; }
  // Of a leader.
  std::map<ReplicaId, Peer> peers;
  Leave leave;
  // A snapshot is being installed, which may take seconds: nothing else may touch the core.
  bool installing = false;
  // Log entries that became durable meanwhile, which the core does not know of yet.
  std::vector<std::pair<Index, Term>> persisted;
  std::deque<Pending> proposals;
  std::unique_ptr<Timer> gather_timer;
  std::map<uint64_t, ReadCallback> index_reads;  // by ReadIndex id
  uint64_t next_read_id = 1;
  std::vector<WaitingRead> waiting_reads;
  std::map<ReplicaId, std::unique_ptr<SnapshotSender>> senders;
  // Of a leader: the followers that are far behind, and catch up from the log.
  struct Replay {
    CopyProgress copy;
    uint64_t first_offset = 0;  // see LogSize::OffsetOf
    double rate = 0;            // bytes per second, recently
    Duration slow_for{};        // since the rate last exceeded HostOptions::write_rate_floor
  };
  std::map<ReplicaId, Replay> replays;
  std::map<ReplicaId, double> follower_debts;  // see DiskPressure::compaction_debt
  mutable ReplayPace replay_pace;
  Index watched_commit;                  // at the last WatchFollowers
  uint64_t write_limit = 0;              // bytes per second; 0: none
  MonotonicTime degraded_at = kLongAgo;  // when a voter was last unresponsive or far behind
  // Some member may need the entries after this index. Followers learn it from heartbeats.
  Index needed_after;
  bool needed_by_snapshot = false;
  bool retention_exceeded = false;  // needed entries were discarded since the role last changed
  // The acknowledgement that waits until this follower has applied more of its log.
  std::optional<Message> delayed_reply;
  ReplicaId snapshot_leader;  // to follow after the installation; 0: unknown
  Receiving receiving;
  std::function<void(absl::Status)> membership_done;
  Index membership_index;
  LogSize log_size;
  uint64_t log_bytes_checked = 0;  // the size of the log after the last attempt to truncate it
};

// Entries per HostOptions::truncate_interval from which copies give way to requests.
inline constexpr uint64_t kBusyEntries = 50;
// A log that has been truncated before is truncated again whenever it has grown by this much.
inline constexpr uint64_t kTruncateStepBytes = 4 << 20;

}  // namespace kvd::raft
