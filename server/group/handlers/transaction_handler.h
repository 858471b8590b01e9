// The steps of transactions whose keys several groups own.
#pragma once

#include <string_view>
#include <vector>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class TransactionHandler final : public CommandHandler {
 public:
  TransactionHandler(ReplicaState* replica, CommandSink* log) : replica_(*replica), log_(log) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  bool Reads(const Command& command) const override;
  bool CanRehearse() const override { return true; }
  void OnRoleChange() override { resolved_runs_.clear(); }
  void Tick() override;
  bool IsIdle() override { return replica_.meta.transactions.empty(); }

  // All groups know this decision, so the leader can remove it.
  void NoteResolved(uint64_t run);
  // Keeps new transactions out of the range for a while. Otherwise a series of them could block a
  // shard move or an output commit forever.
  void KeepClear(const KeyRange& range);
  bool IsKeptClear(std::string_view key) const;

 private:
  absl::StatusOr<CommandResult> Resolve(const TransactionStep& step, const EntryContext& entry);

  ReplicaState& replica_;
  CommandSink* const log_;
  std::vector<uint64_t> resolved_runs_;
  KeyRange kept_clear_;
  MonotonicTime kept_clear_until_ = kLongAgo;
};

}  // namespace kvd::shard
