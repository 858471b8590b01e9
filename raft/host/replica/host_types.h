// The options, results, counters and events in the interface of Host.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/disk_reader.h"
#include "raft/core/core.h"
#include "raft/host/replica/snapshot_sender.h"

namespace kvd::raft {

enum class ReadMode { kLease, kReadIndex };

// A learner this close to the commit index holds up no commit once it votes.
inline constexpr uint64_t kCaughtUpEntries = 100;

struct HostOptions {
  StoreId store;
  CoreOptions core;
  SnapshotOptions snapshot;
  Duration tick_interval = milliseconds(20);
  // The log that a start reads is truncated to these limits when it exceeds twice as much.
  uint64_t log_entries_kept = 10'000;  // counts each command of an entry
  uint64_t log_bytes_kept = 128 << 20;
  // The truncated entries that a group retains on disk for an absent member. With
  // `retain_up_to_state_size`, the limit rises to the size of a snapshot.
  uint64_t log_bytes_retained = 0;
  bool retain_up_to_state_size = false;
  // A follower that lacks this much of the committed log is far behind. One that has not applied
  // as much delays its acknowledgements.
  uint64_t lag_bytes_max = 16 << 20;
  // The writes of a group are never slowed below this many bytes per second.
  uint64_t write_rate_floor = 1 << 20;
  // A voter that has replayed the log more slowly than that for this long is a straggler.
  Duration straggler_after = std::chrono::minutes(5);
  Duration truncate_interval = milliseconds(1000);
  size_t proposals_max = 65'536;  // waiting, per group
  // Fetches log entries that are no longer in memory. Null: the loop reads them, and waits for the
  // disk. Outlives the host.
  DiskReader* disk_reader = nullptr;
};

// Proves, after a read, that it was linearizable; see Host::Confirm.
struct ReadTicket {
  ReadMode mode = ReadMode::kLease;
  Term term;
  Index index;  // that the state has to be at, or beyond, when it is read
};

using ReadCallback = std::function<void(absl::StatusOr<ReadTicket>)>;

// The limits that a store's disk puts on its groups.
struct DiskPressure {
  uint64_t spare_bytes = uint64_t{1} << 60;  // free space that the store does not need
  double compaction_debt = 0;                // see WriteLimit::ForCompactions
};

// The copies in which a store takes part.
struct CopyDemand {
  // Snapshots that it sends: to restore the redundancy of a group, and for other reasons.
  size_t repair_snapshots = 0;
  size_t balance_snapshots = 0;
  bool catching_up = false;  // it sends a missed log, or receives a snapshot
};

struct HostCounters {
  uint64_t log_writes = 0;  // each with one sync
  // Writes that became durable, and how long that took all of them together.
  uint64_t log_syncs = 0;
  Duration log_sync_time = Duration::zero();
  uint64_t entries_written = 0;
  uint64_t messages_sent = 0;
  uint64_t entries_applied = 0;
  uint64_t apply_stalls = 0;  // times that a state machine took nothing more for a while
  uint64_t proposals = 0;
  uint64_t elections_won = 0;
  uint64_t transfers_received = 0;  // the part of them that a leader has requested
  uint64_t snapshots_sent = 0;
  uint64_t snapshot_bytes_sent = 0;
  uint64_t snapshots_installed = 0;
  uint64_t entries_damaged = 0;  // found at start
  uint64_t entries_repaired = 0;

  HostCounters& operator+=(const HostCounters& other) {
    log_sync_time += other.log_sync_time;
    constexpr uint64_t HostCounters::*kCounts[] = {
        &HostCounters::log_writes,          &HostCounters::log_syncs,
        &HostCounters::entries_written,     &HostCounters::messages_sent,
        &HostCounters::entries_applied,     &HostCounters::apply_stalls,
        &HostCounters::proposals,           &HostCounters::elections_won,
        &HostCounters::snapshots_sent,      &HostCounters::snapshots_installed,
        &HostCounters::entries_damaged,     &HostCounters::entries_repaired,
        &HostCounters::snapshot_bytes_sent, &HostCounters::transfers_received};
    for (auto count : kCounts) this->*count += other.*count;
    return *this;
  }
};

// See Host::StandAlone.
struct AloneRequest {
  ReplicaId replica;
  Index last_index;
  Term last_term;
  std::vector<std::string> commands;
};

// Callbacks that the owner of a host may set. They run on the host's loop.
struct HostEvents {
  // Told of what proposals, messages and snapshots bring, as it is taken in.
  std::function<void(uint64_t bytes)> on_taken_in;
  // Told once if a damaged entry that may have been committed can be had from nobody.
  std::function<void(GroupId, Index)> on_unrepairable;
  // Called when a replica of this host becomes the leader.
  std::function<void(GroupId, Term, const ElectionCause&)> on_elected;
  // Called when one of Copies ends.
  std::function<void(const CopyProgress&, bool finished)> on_copy_ended;
  // Called after every turn that changed something; for invariant checks and metrics.
  std::function<void()> after_turn;
};

}  // namespace kvd::raft
