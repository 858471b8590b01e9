// Applies a group's log. An entry that needs values which are not in memory waits, with all later
// entries, while other threads read the values for all of them. The bytes read in one turn of the
// loop are bounded, because a small command may read a large value.
#pragma once

#include <cstdint>
#include <list>
#include <memory>

#include "raft/host/replica/state_machine.h"
#include "server/group/handlers/handlers.h"

namespace kvd::shard {

class Applier {
 public:
  Applier(ReplicaState* replica, Handlers* handlers) : replica_(*replica), handlers_(handlers) {}

  // As in raft::StateMachine.
  absl::StatusOr<size_t> Apply(absl::Span<const raft::ApplyItem> items);
  void Expect(absl::Span<const raft::EntryPtr> entries);
  uint64_t CommandsPerEntry() const { return 1 + joined_writes_ / (entries_ + 1); }

  // Drops the values that were read ahead, because the state is being replaced.
  void DropValues() {
    values_ = nullptr;
    plans_.clear();
  }

 private:
  // A write of a batched entry that reads the state. The plan points into the command.
  struct PlannedWrite {
    uint32_t position = 0;
    Command command;
    Executor::WritePlan plan;
    bool complete = false;
  };
  struct Progress {
    size_t entries = 0;
    bool needs_values = false;  // from the disk, for the next entry
  };
  // The data that later entries would read if they were applied now.
  struct ReadAhead {
    std::shared_ptr<Pieces>* pieces = nullptr;
    size_t commands = 0;
    size_t bytes = 0;
  };

  // Whether the next entry waits for background work, which resumes the applier.
  bool IsDelayed() const {
    return handlers_->shards.imports().delaying() || replica_.AwaitsPurge();
  }
  absl::StatusOr<Progress> ApplyTurn(absl::Span<const raft::ApplyItem> items);
  absl::Status ApplyOne(const raft::ApplyItem& item, std::unique_ptr<storage::WriteBatch>& batch);
  void ApplyConfiguration(const raft::Entry& entry, storage::WriteBatch& batch);
  absl::Status WriteBatch(std::unique_ptr<storage::WriteBatch>& batch);
  void FetchValues(absl::Span<const raft::ApplyItem> items);
  void ContinueInNextTurn();
  bool IsFull(const ReadAhead& ahead) const;
  void Rehearse(const raft::Entry& entry, ReadAhead* ahead);
  void Rehearse(const Command& command, Term term, ReadAhead* ahead);
  void NoteApplied(const raft::Entry& entry);

  // applier_batched.cc
  absl::Status ApplyBatched(const raft::ApplyItem& item,
                            std::unique_ptr<storage::WriteBatch>& batch);
  // Fills plans_ with the entry's writes that read.
  absl::Status ListPlans(const raft::Entry& entry, std::unique_ptr<storage::WriteBatch>& batch);
  // Completes as many of plans_ as one turn may.
  absl::Status AdvancePlans(Executor& executor);
  // Returns the number of writes.
  uint32_t CommitBatched(const raft::ApplyItem& item, std::list<PlannedWrite> plans,
                         Executor& executor);

  ReplicaState& replica_;
  Handlers* const handlers_;
  // Fetched for entries that are not applied yet.
  std::shared_ptr<Pieces> values_;
  bool fetches_values_ = false;  // for the next entry
  // Of the entry `planned_`, which is the next one. The state does not change until it is applied.
  std::list<PlannedWrite> plans_;
  Index planned_;
  MonotonicTime expects_until_ = kLongAgo;
  Index expected_upto_;  // the last entry for which values_ was read ahead
  // Applied since the start: all entries, and the writes that were not the first of their entry.
  uint64_t entries_ = 0;
  uint64_t joined_writes_ = 0;
};

}  // namespace kvd::shard
