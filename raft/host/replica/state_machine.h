// What a group replicates: told of committed entries in order, gives and takes snapshots of itself.
// Lives on the host's loop. Everything but proposals' results is a function of the log.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "raft/core/types.h"
#include "raft/log/log_store.h"

namespace kvd::raft {

// A command on its way through the log, on the store that proposed it. The state machine may hang
// the result on its own subclass when it applies the entry.
class Proposal {
 public:
  virtual ~Proposal() = default;
  // Called exactly once: OK once applied; UNAVAILABLE if it certainly never will be; UNKNOWN
  // (OutcomeUnknown) if that can't be told.
  virtual void Finish(absl::Status status) = 0;

  // The proposal of the next command in the same entry, if any. Set by the host.
  Proposal* next = nullptr;
};

struct ApplyItem {
  const Entry* entry;
  Proposal* proposal;  // of the first command; null unless proposed here in this term
};

// A frozen copy of the state, cut into chunks. Chunk n is the same whenever it is read.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  virtual SnapshotMeta meta() const = 0;
  // An estimate of the size of all chunks; 0 until it is known.
  virtual uint64_t total_bytes() const = 0;
  struct Chunk {
    std::string data;
    bool last = false;
    bool awaited = false;  // it is being read from disk: ask again once `on_there` is called
  };
  // Requires: sequence is at most one more than the highest read so far.
  virtual absl::StatusOr<Chunk> Read(uint64_t sequence) = 0;
  // Set by who reads.
  std::function<void()> on_there;
};

// Collects a snapshot beside the state, without touching it. Destroying it drops what was staged;
// then nothing is called back any more.
class SnapshotStage {
 public:
  virtual ~SnapshotStage() = default;
  // Takes in the next chunk and calls `done` on the loop, perhaps at once, in the order of the
  // chunks. After a failure the stage can only be dropped.
  virtual void Add(std::string chunk, std::function<void(absl::Status)> done) = 0;
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // What the state reflects, all of it durable or replayable from the log.
  virtual ReplicaId replica() const = 0;
  virtual SnapshotMeta applied() const = 0;
  // Up to here the state survives a crash without the log. May read the disk.
  virtual Index DurableIndex() = 0;

  // An estimate of the size of a snapshot; 0 if it is not known.
  virtual uint64_t StateBytes() { return 0; }
  // The mean number of commands in the applied entries; at least 1.
  virtual uint64_t CommandsPerEntry() const { return 1; }

  // Makes the effects of the applied entries above DurableIndex() durable. Called once, at the
  // start.
  virtual absl::Status Recover(const GroupLog& /*log*/) { return absl::OkStatus(); }
  // The configuration at the applied position, as the log tells it. Called once, before Apply.
  virtual void OnStart(const Configuration& configuration) = 0;

  // Erases all state, durably, and starts as `replica` at position 0.
  virtual absl::Status Wipe(ReplicaId replica) = 0;

  // Whether Apply would not have to wait for the disk. While it would, nothing is applied: the loop
  // must answer. Asked in every turn, and often while it would.
  virtual bool CanApply() { return true; }
  // Applies entries of all types in order, and returns how many. The others wait for the disk or
  // for a later turn: the state machine calls Host::ResumeApplying for them. DATA_LOSS if the state
  // is damaged: then this replica applies nothing more, and its process is about to end. Any other
  // failure ends the process at once.
  virtual absl::StatusOr<size_t> Apply(absl::Span<const ApplyItem> items) = 0;
  // These entries are being written to the log: what applying them needs can be read ahead.
  virtual void Expect(absl::Span<const EntryPtr> /*entries*/) {}

  // UNAVAILABLE: not now. It is asked again.
  virtual absl::StatusOr<std::unique_ptr<SnapshotReader>> TakeSnapshot() = 0;
  virtual absl::StatusOr<std::unique_ptr<SnapshotStage>> StageSnapshot() = 0;
  // Replaces the state by what is staged, with `meta` and the replica id, durably, then calls
  // `done` on the loop, perhaps at once. Until then no entry is applied, and nothing is served from
  // this state; other groups of the loop are. A crash leaves the old state, none, or the new one.
  // `done` is called even if the state machine is destroyed meanwhile: before that, what is still
  // being written must not meet another replica's state.
  virtual void InstallSnapshot(std::unique_ptr<SnapshotStage> stage, const SnapshotMeta& meta,
                               ReplicaId replica, std::function<void(absl::Status)> done) = 0;

  // This replica started or ceased to lead. Proposals are accepted in between.
  virtual void OnRoleChange(bool leads, Term term) = 0;
  // Another leader is known, or a leadership transfer has ended.
  virtual void OnLeaderKnown() {}
};

}  // namespace kvd::raft
