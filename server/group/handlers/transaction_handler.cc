#include "server/group/handlers/transaction_handler.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/group/state/ordered_key.h"
#include "server/group/state/transaction_codec.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> TransactionHandler::Execute(const Command& command,
                                                          const EntryContext& entry) {
  const TransactionStep& step = *command.transaction;
  CommandResult result;
  bool by_key =
      step.kind == TransactionStepKind::kResolve || step.kind == TransactionStepKind::kSettle;
  if (by_key && replica_.meta.shards.Serving(step.key) == nullptr) {
    result.status = ShardMovedError(absl::StrCat("group ", replica_.group.value(),
                                                 " does not serve key ", Printable(step.key)));
    return result;
  }
  switch (step.kind) {
    case TransactionStepKind::kPrepare:
      return replica_.RunExecutor(
          entry, [&](Executor& executor) { return executor.Prepare(command, entry.timestamp); });
    case TransactionStepKind::kDecide:
      return replica_.RunExecutor(entry, [&](Executor& executor) {
        return executor.Decide(command, entry.timestamp, entry.term);
      });
    case TransactionStepKind::kResolve: return Resolve(step, entry);
    case TransactionStepKind::kSettle: {
      auto decision = replica_.meta.transactions.decisions().find(step.run);
      TransactionFate fate;
      if (decision != replica_.meta.transactions.decisions().end()) {
        fate.at = decision->second.at;
        fate.otherwise = decision->second.otherwise;
      }
      result.answer = Encode(fate);
      return result;
    }
    case TransactionStepKind::kForget:
      for (uint64_t run : step.runs) {
        replica_.meta.transactions.Forget(run);
        replica_.meta.StoreDecision(run, entry.batch, replica_.group);
      }
      return result;
  }
  return result;
}

absl::StatusOr<CommandResult> TransactionHandler::Resolve(const TransactionStep& step,
                                                          const EntryContext& entry) {
  CommandResult result;
  // No read may have seen the group at this time without the write.
  auto part = replica_.meta.transactions.parts().find(step.run);
  bool early = part != replica_.meta.transactions.parts().end() && step.at <= part->second.prepared;
  if (entry.timestamp <= step.at || (step.at && early)) {
    result.status =
        absl::FailedPreconditionError("the transaction's timestamp is inconsistent with its locks");
    return result;
  }
  replica_.applied_times.NoteLate(step.at);
  if (part != replica_.meta.transactions.parts().end()) {
    for (const auto* writes : {&part->second.operations, &part->second.otherwise}) {
      for (const PreparedPart::Write& write : *writes)
        replica_.touched.Add(write.ordered ? CompleteOrderedKey(write.key, step.at) : write.key);
    }
  }
  return replica_.RunExecutor(entry, [&](Executor& executor) {
    if (executor.Resolve(step) && replica_.events.on_shards_changed)
      replica_.events.on_shards_changed();
    return CommandResult();
  });
}

bool TransactionHandler::Reads(const Command& command) const {
  return command.transaction->kind == TransactionStepKind::kPrepare ||
         command.transaction->kind == TransactionStepKind::kDecide;
}

void TransactionHandler::Tick() {
  if (!replica_.meta.transactions.empty() && replica_.events.on_transactions)
    replica_.events.on_transactions();
  // Not a task of NextTask: under load there are such decisions at every tick.
  if (resolved_runs_.empty()) return;
  Command forget;
  forget.kind = CommandKind::kTransaction;
  forget.transaction->kind = TransactionStepKind::kForget;
  forget.transaction->runs.swap(resolved_runs_);
  log_->Propose(std::move(forget), [](const auto&) {});
}

void TransactionHandler::NoteResolved(uint64_t run) {
  if (replica_.leads) resolved_runs_.push_back(run);
}

void TransactionHandler::KeepClear(const KeyRange& range) {
  constexpr Duration kKeptClear = milliseconds(500);
  kept_clear_ = range;
  kept_clear_until_ = replica_.loop == nullptr ? kLongAgo : replica_.loop->Now() + kKeptClear;
}

bool TransactionHandler::IsKeptClear(std::string_view key) const {
  return kept_clear_until_ != kLongAgo && replica_.loop->Now() < kept_clear_until_ &&
         kept_clear_.Contains(key);
}

}  // namespace kvd::shard
