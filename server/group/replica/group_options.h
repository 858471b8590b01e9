// The options of a data group, and the events that it reports.
#pragma once

#include <functional>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/runtime/worker.h"
#include "proto/types/record_machine.h"
#include "raft/host/host.h"
#include "server/group/state/command.h"
#include "server/storage/layers/layer_limits.h"

namespace kvd::shard {

struct DataGroupOptions {
  // Older history is discarded.
  Duration retention = std::chrono::minutes(10);
  // Between two runs of the periodic tasks.
  Duration duty_interval = milliseconds(100);
  // Keys that one run examines for garbage.
  uint64_t sweep_keys_max = 500;
  // Rows that one entry of an output commit publishes, and live or dead keys that it examines.
  // The leader's values apply.
  uint32_t resolved_rows_max = 1'000;
  uint32_t resolved_keys_max = 5'000;
  // Keys that one expiry entry examines. The leader's value applies.
  uint32_t expired_keys_max = 200;
  // After reading this much, applying continues in the next turn of the loop. Also bounds the
  // reading ahead for later entries.
  size_t apply_read_bytes_max = Budget<size_t>(4 << 20, 16 << 10);
  size_t snapshot_chunk_bytes = 256 << 10;
  // The size of the row cache (0 disables it), and of its largest row.
  size_t row_cache_bytes = 32 << 20;
  size_t row_cache_row_bytes_max = 512 << 10;
  size_t clients_max = 100'000;
  // Memory for the keys that were written to shards while they move.
  size_t recent_writes_bytes_max = 16 << 20;
  // With more such keys, a round of the move scans the recent files instead of looking up each key.
  size_t exported_look_ups_max = Budget<size_t>(500, 2);
  // Memory for the change log, from which watches are served.
  size_t changes_bytes_max = Budget<size_t>(16 << 20, 4 << 10);
  size_t waiting_max = 16'384;  // commands queued until a new leader is ready
  size_t waiting_bytes_max = 64 << 20;
  size_t gap_lookups_min = Budget<size_t>(32, 1);  // see KeyGaps::TakeCandidate
  // Evaluates conditions even if the leader has prechecked them. For checkers.
  bool ignores_prechecks = false;
  raft::ReadMode read_mode = raft::ReadMode::kLease;
  // Executes commands of kind kMachine; null: they are rejected. Outlives the group.
  RecordMachine* machine = nullptr;
  // One writes the files of a received snapshot, the other installs them, which can take much
  // longer. Null: the caller does the work and blocks. Both outlive the group.
  Worker* snapshot_stager = nullptr;
  Worker* snapshot_installer = nullptr;
  // Reads snapshots and moving shards. Null: the caller does, and blocks. Outlives the group.
  Worker* copy_reader = nullptr;
  // Converts the rows of bulk changes and moves to SST files. Null: the loop does. Outlives the
  // group.
  Worker* layer_worker = nullptr;
  storage::LayerLimits layer_limits;
  // The rows of a moving shard in one SST file. A move buffers up to twice as much.
  uint64_t import_file_bytes = Budget<uint64_t>(64 << 20, 4 << 10);
};

// Each callback may be empty.
struct GroupEvents {
  // The state cannot be written, or it is corrupt and no other replica has it. The default
  // terminates the process.
  std::function<void(const absl::Status&)> on_fatal;
  // A snapshot with corrupt values is about to replace a state that may have them intact. An error
  // cancels the installation. Called by the installer, which may outlive the group.
  std::function<absl::Status()> on_damaged_snapshot;
  // The shards have changed, or an output or a transaction has released its locks. Called while the
  // entry is applied.
  std::function<void()> on_shards_changed;
  // Ten times a second, while this replica leads and has prepared parts or decisions of
  // transactions.
  std::function<void()> on_transactions;
  // This replica leads, and these records of one collection must be deleted with their entries. The
  // callback receives whether that has succeeded. Records that remain are reported again.
  std::function<void(std::vector<DueRecord>, std::function<void(bool)>)> on_due_records;
  // Keys have changed while ChangeLog::Listen was on, or this replica's role has changed.
  std::function<void()> on_changes;
  // See raft::StateMachine::OnLeaderKnown.
  std::function<void()> on_leader_known;
  // Entries were applied to etcd's keyspace, which now has this revision.
  std::function<void(int64_t)> on_revision;
  // Called for each applied command, and for each entry without one. For checkers and logs.
  std::function<void(const raft::Entry&, const CommandResult&)> on_applied;
};

}  // namespace kvd::shard
