// Applies a group's log. An entry that needs values which are not in memory waits, with all later
// entries, while other threads read the values for all of them.
#pragma once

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

  // Drops the values that were read ahead, because the state is being replaced.
  void DropValues() { values_ = nullptr; }

 private:
  absl::StatusOr<size_t> ApplyUntilMissing(absl::Span<const raft::ApplyItem> items);
  absl::Status ApplyOne(const raft::ApplyItem& item, std::unique_ptr<storage::WriteBatch>& batch);
  void ApplyConfiguration(const raft::Entry& entry, storage::WriteBatch& batch);
  absl::Status WriteBatch(std::unique_ptr<storage::WriteBatch>& batch);
  void FetchValues(absl::Span<const raft::ApplyItem> items);
  void Rehearse(const raft::Entry& entry, std::shared_ptr<Pieces>* pieces);

  ReplicaState& replica_;
  Handlers* const handlers_;
  // Fetched for entries that are not applied yet.
  std::shared_ptr<Pieces> values_;
  bool fetches_values_ = false;  // for the next entry
  MonotonicTime expects_until_ = kLongAgo;
  Index expected_upto_;  // the last entry for which values_ was read ahead
};

}  // namespace kvd::shard
