// Steps of a write whose keys several groups own.
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/group/apply/executor.h"
#include "server/group/state/ordered_key.h"
#include "server/group/state/transaction_codec.h"

namespace kvd::shard {

using storage::VersionKind;

absl::StatusOr<CommandResult> Executor::Prepare(const Command& command, Timestamp timestamp) {
  CommandResult result;
  const TransactionStep& step = *command.transaction;
  result.status = CheckOwner(command);
  if (result.status.ok()) result.status = CheckLocks(command);
  if (result.status.ok() && meta_->transactions.parts().contains(step.run))
    result.status = BusyError("two parts of a cross-group write are now in the same group", 5);
  // A part is written as of an earlier time: revisions would not rise with timestamps.
  if (meta_->etcd.open() && !(command.operations.empty() && command.otherwise.empty()))
    result.status.Update(absl::FailedPreconditionError(
        "a write can change only one etcd keyspace, and must begin with a key in it"));
  if (!result.status.ok()) return result;

  Outcome outcome;
  absl::Status read = Evaluate(command, timestamp, &outcome);
  if (!read.ok()) return read;
  TransactionVote vote;
  vote.prepared = timestamp;
  vote.conditions_held = !outcome.otherwise;
  vote.failed_condition = outcome.failed_condition;
  vote.current_version = outcome.current_version;
  PreparedPart part;
  part.run = step.run;
  part.prepared = timestamp;
  part.primary = step.key;
  for (const Condition& condition : command.conditions) {
    if (condition.on_range()) {
      part.ranges.push_back(condition.range());
    } else {
      part.reads.push_back(condition.key);
    }
  }
  // Which of the two lists counts is for all groups' conditions to say.
  auto plan = [&](const std::vector<Operation>& operations, BranchVote* branch,
                  std::vector<PreparedPart::Write>* writes) {
    std::vector<Planned> planned;
    auto planned_vote = PlanAll(command, operations, timestamp, &planned);
    if (!planned_vote.ok()) return planned_vote.status();
    *branch = *std::move(planned_vote);
    // The plans are in the order of their operations, but some operations have none.
    auto next = planned.begin();
    for (const Operation& op : operations) {
      writes->push_back({op.key, "", op.ordered});
      if (next != planned.end() && (op.ordered || next->key == op.key))
        writes->back().version = storage::Encode(VersionOf(&*next++, command.writer));
    }
    return absl::OkStatus();
  };
  read = plan(command.operations, &vote.operations, &part.operations);
  if (read.ok()) read = plan(command.otherwise, &vote.otherwise, &part.otherwise);
  if (!read.ok()) return read;
  // What was read does not count, and the command is executed again.
  if (Attempt::HasMissed()) return result;
  KVD_FAULT_POINT(kPartPrepared);
  meta_->transactions.Add(std::move(part));
  meta_->StorePrepared(step.run, *batch_, group_);
  result.answer = Encode(vote);
  return result;
}

// An earlier attempt may have found all keys in this group: then no group knows what the operations
// of the others gave.
CommandResult Executor::Whole(const Command& command, CommandResult known) {
  const TransactionStep& step = *command.transaction;
  if (!known.status.ok() || known.several_groups) return known;
  BranchVote ours;
  ours.items = std::move(known.items);
  BranchVote all = known.conditions_held ? step.others.operations : step.others.otherwise;
  all.items.assign(all.items.size(), OperationResult());
  all.Merge(ours, known.conditions_held ? step.operation_places : step.otherwise_places);
  known.items = std::move(all.items);
  return known;
}

absl::StatusOr<CommandResult> Executor::Decide(const Command& command, Timestamp timestamp,
                                               Term term) {
  CommandResult result;
  const TransactionStep& step = *command.transaction;
  result.status = CheckOwner(command);
  if (!result.status.ok()) return result;
  auto duplicate = FindDuplicate(command);
  if (!duplicate.ok()) return duplicate.status();
  if (duplicate->has_value()) return Whole(command, **std::move(duplicate));
  const ShardDescriptor* shard = meta_->shards.Serving(command.PrimaryKey());
  // Groups that have asked meanwhile were told that it is not committed.
  if (step.term != term || shard->epoch != step.epoch || timestamp <= step.others.prepared)
    result.status = BusyError("the group's leader or shards changed during the write", 5);
  if (result.status.ok()) result.status = CheckLocks(command);
  if (!result.status.ok()) return result;

  Outcome outcome;
  absl::Status read = Evaluate(command, timestamp, &outcome);
  if (!read.ok()) return read;
  if (outcome.otherwise && outcome.failed_condition < step.condition_places.size())
    outcome.failed_condition = step.condition_places[outcome.failed_condition];
  bool theirs = !step.others.conditions_held &&
                (!outcome.otherwise || step.others.failed_condition < outcome.failed_condition);
  if (theirs) {
    outcome.otherwise = true;
    outcome.failed_condition = step.others.failed_condition;
    outcome.current_version = step.others.current_version;
  }
  std::vector<Planned> planned;
  auto ours = PlanAll(command, outcome.otherwise ? command.otherwise : command.operations,
                      timestamp, &planned);
  if (!ours.ok()) return ours.status();
  BranchVote all = outcome.otherwise ? step.others.otherwise : step.others.operations;
  all.Merge(*ours, outcome.otherwise ? step.otherwise_places : step.operation_places);
  outcome.failure = all.failure;
  result.conditions_held = !outcome.otherwise;
  result.failed_condition = outcome.failed_condition;
  result.current_version = outcome.current_version;
  bool refused = all.failure != WriteFailure::kNone;
  if (refused) {
    result.status = FailureStatus(all.failure, all.failed_key);
    planned.clear();
  } else {
    outcome.several_groups = true;
    outcome.writes = all.writes;
    outcome.items = result.items = all.items;
    if (all.writes) result.version = timestamp;
  }
  read = Number(timestamp, &planned);
  if (!read.ok()) return read;
  // What was read does not count, and the command is executed again.
  if (Attempt::HasMissed()) return result;
  Commit(command, timestamp, std::move(planned), outcome);
  if (refused) return result;
  KVD_FAULT_POINT(kDecided);
  meta_->transactions.Add(TransactionDecision{step.run, timestamp, outcome.otherwise,
                                              command.PrimaryKey(), step.parts});
  meta_->StoreDecision(step.run, *batch_, group_);
  return result;
}

bool Executor::Resolve(const TransactionStep& step) {
  auto part = meta_->transactions.parts().find(step.run);
  if (part == meta_->transactions.parts().end()) return false;
  KVD_FAULT_POINT(kPartResolved);
  if (step.at) {
    KVD_CHECK(step.at > part->second.prepared);
    for (const auto& write : step.otherwise ? part->second.otherwise : part->second.operations) {
      if (write.version.empty()) continue;
      auto version = storage::DecodeVersion(write.version);
      KVD_CHECK(version.has_value());
      const std::string key = write.ordered ? CompleteOrderedKey(write.key, step.at) : write.key;
      if (write.ordered) version->crc32c = ValueChecksum(key, version->value);
      PutVersion(key, step.at, *version);
    }
  }
  meta_->transactions.Remove(step.run);
  meta_->StorePrepared(step.run, *batch_, group_);
  return true;
}

}  // namespace kvd::shard
