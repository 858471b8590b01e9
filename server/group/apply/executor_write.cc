// Writes whose keys all belong to this group.
#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/group/apply/executor.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> Executor::Write(const Command& command, Timestamp timestamp) {
  WritePlan plan;
  absl::Status read = PlanWrite(command, timestamp, &plan);
  if (!read.ok()) return read;
  // The plan is incomplete, and the command is executed again.
  if (Attempt::HasMissed()) return std::move(plan.result);
  return CommitWrite(command, timestamp, &plan);
}

absl::Status Executor::PlanWrite(const Command& command, Timestamp timestamp, WritePlan* plan) {
  CommandResult& result = plan->result;
  result.status = CheckOwner(command);
  if (!result.status.ok()) return absl::OkStatus();
  auto duplicate = FindDuplicate(command);
  if (!duplicate.ok()) return duplicate.status();
  if (duplicate->has_value()) {
    result = **std::move(duplicate);
    return absl::OkStatus();
  }
  result.status = CheckLocks(command);
  if (!result.status.ok()) return absl::OkStatus();

  Outcome& outcome = plan->outcome;
  absl::Status read = Evaluate(command, timestamp, &outcome);
  if (!read.ok()) return read;
  auto vote = PlanAll(command, outcome.otherwise ? command.otherwise : command.operations,
                      timestamp, &plan->planned);
  if (!vote.ok()) return vote.status();
  outcome.failure = vote->failure;
  result.status = FailureStatus(vote->failure, vote->failed_key);
  result.items = std::move(vote->items);
  result.conditions_held = !outcome.otherwise;
  result.failed_condition = outcome.failed_condition;
  result.current_version = outcome.current_version;
  if (!plan->planned.empty()) result.version = timestamp;
  plan->commits = true;
  return ReadReplaced(timestamp, plan->planned, &plan->replaced);
}

CommandResult Executor::CommitWrite(const Command& command, Timestamp timestamp, WritePlan* plan) {
  if (plan->commits) {
    AddRevision(timestamp, plan->replaced, &plan->planned);
    Commit(command, timestamp, std::move(plan->planned), plan->outcome);
  }
  return std::move(plan->result);
}

CommandResult Executor::WriteBlind(const Command& command, Timestamp timestamp) {
  KVD_CHECK(std::ranges::all_of(command.conditions, &Condition::prechecked));
  KVD_CHECK(!command.operations.empty() && !meta_->etcd.open());
  CommandResult result{.status = CheckOwner(command)};
  result.status.Update(CheckSession(command));
  result.status.Update(CheckLocks(command));
  if (!result.status.ok()) return result;
  if (command.writer) writers_->Note(command.writer, timestamp);
  result.items.reserve(command.operations.size());
  for (const Operation& op : command.operations) {
    KVD_CHECK(!op.reads());
    result.items.push_back({.existed = op.prechecked});
    if (op.prechecked) {
      PutVersion(op.key, timestamp,
                 {.kind = storage::VersionKind::kTombstone, .writer = command.writer});
      continue;
    }
    storage::Version version;
    version.writer = command.writer;
    version.expiry = ExpiryFor(command, op.ttl_ms, timestamp);
    version.leased = op.leased;
    version.crc32c = op.crc32c;
    version.value = op.value;
    // Only a leader measures its load, and most reads go there.
    PutVersion(op.key, timestamp, version, /*caches=*/load_ != nullptr);
  }
  if (command.writer && !command.conditions.empty() &&
      std::ranges::count(command.operations, command.PrimaryKey(), &Operation::key) == 0) {
    PutVersion(command.PrimaryKey(), timestamp,
               {.kind = storage::VersionKind::kOutcome, .writer = command.writer});
  }
  result.version = timestamp;
  return result;
}

}  // namespace kvd::shard
