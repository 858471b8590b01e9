// Collects the chunks of a move's first round, and ingests them as SST files instead of writing
// them to the memtable: docs/internals/shard-moves.md. Lives on the group's loop.
//
// The rows of a buffered chunk are durable only in the log. GroupMeta::ingesting lists exactly the
// entries of these chunks, and the log is not truncated beyond them.
#pragma once

#include <map>
#include <memory>

#include "server/group/maintenance/import_file.h"
#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class ImportBuffer {
 public:
  explicit ImportBuffer(ReplicaState* replica) : replica_(*replica) {}

  // Takes the rows of an accepted import step. False: the caller must write them.
  bool Add(const ShardStep& step, const EntryContext& entry);
  // Call before each command. Returns whether it must wait for buffered rows. Host::ResumeApplying
  // ends the wait.
  bool Delays(const Command& command);
  bool delaying() const { return delaying_; }
  // Whether the engine has all applied rows. If not, it soon will, for some seconds.
  bool Drain();
  // Whether the next chunk of the shard would wait, or find the buffer full.
  bool IsBehind(ShardId shard) const;

  // At a start: writes the rows that were buffered, durably. DATA_LOSS if the log lacks them.
  absl::Status Recover(const raft::GroupLog& log);
  // The state was replaced, or the group stops.
  void Clear();

 private:
  struct Import {
    std::deque<ImportChunk> chunks;
    uint64_t bytes = 0;                // of `chunks`
    MonotonicTime due;                 // to store them, however few they are
    bool complete = false;             // the round has no further chunk
    bool failed = false;               // an ingestion has: the memtable takes the rest
    Timestamp upto;                    // no row is newer
    std::shared_ptr<ImportFile> file;  // with earlier chunks; the worker's until `file_ended`
    bool file_ended = false;
  };

  bool CanBuffer(const ShardStep& step) const;
  void ScheduleRun();
  void Run();
  absl::Status Advance(ShardId shard, Import& import);
  void BeginFile(ShardId shard, Import& import);
  absl::Status EndFile(Import& import);
  absl::Status WriteToMemtable(const ImportChunk& chunk);
  uint64_t file_bytes() const { return replica_.options.import_file_bytes; }

  ReplicaState& replica_;
  std::map<ShardId, Import> imports_;  // each has a chunk or a file
  // An ingested file is durable at once, so entries that are replayed after a crash see its rows.
  // This is the last entry that could notice: a verification, or the end of a former shard.
  Index last_observer_;
  bool delaying_ = false;
  MonotonicTime drained_until_ = kLongAgo;
  std::unique_ptr<Timer> timer_;  // while there are imports
};

}  // namespace kvd::shard
