// Steps of writes whose keys several groups own: what they do beside changing versions.
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/util/bytes.h"
#include "proto/util/fault_point.h"
#include "server/group/data_group.h"
#include "server/group/state/transaction_codec.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> DataGroup::ExecuteTransaction(const Command& command,
                                                            Timestamp timestamp, Term term,
                                                            storage::WriteBatch& batch) {
  const TransactionStep& step = *command.transaction;
  CommandResult result;
  bool by_key =
      step.kind == TransactionStepKind::kResolve || step.kind == TransactionStepKind::kSettle;
  if (by_key && meta_.shards.Serving(step.key) == nullptr) {
    result.status = ShardMovedError(
        absl::StrCat("group ", group_.value(), " does not serve key ", Printable(step.key)));
    return result;
  }
  switch (step.kind) {
    case TransactionStepKind::kPrepare:
    case TransactionStepKind::kDecide: return Write(command, timestamp, term, batch);
    case TransactionStepKind::kResolve: {
      // No read may have seen the group at this time without the write.
      auto part = meta_.transactions.parts().find(step.run);
      bool early = part != meta_.transactions.parts().end() && step.at <= part->second.prepared;
      if (timestamp <= step.at || (step.at && early)) {
        result.status =
            absl::FailedPreconditionError("the write's timestamp does not fit its locks");
        return result;
      }
      applied_times_.NoteLate(step.at);
      if (part != meta_.transactions.parts().end()) {
        for (const auto* writes : {&part->second.operations, &part->second.otherwise}) {
          for (const PreparedPart::Write& write : *writes) touched_.Add(write.key);
        }
      }
      return Write(command, timestamp, term, batch);
    }
    case TransactionStepKind::kSettle: {
      auto decision = meta_.transactions.decisions().find(step.run);
      TransactionFate fate;
      if (decision != meta_.transactions.decisions().end()) {
        fate.at = decision->second.at;
        fate.otherwise = decision->second.otherwise;
      }
      result.answer = Encode(fate);
      return result;
    }
    case TransactionStepKind::kForget:
      for (uint64_t run : step.runs) {
        meta_.transactions.Forget(run);
        meta_.StoreDecision(run, batch, group_);
      }
      return result;
  }
  return result;
}

// The client has its answer: the entry goes with the next one, whose sync it would else delay.
void DataGroup::SubmitResolve(Command&& command, CommandCallback callback) {
  constexpr size_t kResolvesMax = 64;
  constexpr Duration kWait = milliseconds(2);
  resolves_.push_back({std::move(command), std::move(callback)});
  if (resolves_.size() >= kResolvesMax) return HurryResolves();
  if (resolves_timer_ != nullptr) return;
  KVD_FAULT_POINT(kResolvesWait);
  resolves_timer_ = loop_->After(kWait, [this] {
    loop_->Post([ran = std::shared_ptr<Timer>(std::move(resolves_timer_))] {});
    HurryResolves();
  });
}

void DataGroup::HurryResolves() {
  std::vector<Waiting> resolves;
  resolves.swap(resolves_);
  for (Waiting& item : resolves) ProposeNow(std::move(item.command), std::move(item.callback));
}

// The decision has reached all groups.
void DataGroup::NoteResolved(uint64_t run) {
  if (leads_) resolved_runs_.push_back(run);
}

// For a while no other write over several groups begins there: with one after the other a shard
// could never leave.
void DataGroup::KeepClear(const KeyRange& range) {
  constexpr Duration kKeptClear = milliseconds(500);
  kept_clear_ = range;
  kept_clear_until_ = loop_ == nullptr ? kLongAgo : loop_->Now() + kKeptClear;
}

bool DataGroup::IsKeptClear(std::string_view key) const {
  return kept_clear_until_ != kLongAgo && loop_->Now() < kept_clear_until_ &&
         kept_clear_.Contains(key);
}

}  // namespace kvd::shard
