// One step of a range delete.
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/group/apply/executor.h"

namespace kvd::shard {

bool Executor::IsStepFull(const Command& command, size_t keys, size_t bytes) {
  size_t limit = command.limit == 0 ? kDeleteRangeKeysDefault : command.limit;
  return keys == limit || (command.limit_bytes != 0 && bytes >= command.limit_bytes);
}

Executor::Planned Executor::Tombstone(const std::string& key) {
  Planned plan;
  plan.key = key;
  plan.kind = storage::VersionKind::kTombstone;
  return plan;
}

// A listed key that has not changed is still live. Only changed keys are read, so the step deletes
// exactly the keys that are live at its timestamp without visiting any dead version.
Executor::Resume Executor::PlanListedDeletes(const Command& command, const KeyRange& range,
                                             Timestamp timestamp,
                                             std::vector<Planned>* planned) const {
  std::map<std::string, bool> has_changed;
  for (const std::string& key : command.listing->keys) {
    if (range.Contains(key)) has_changed.emplace_hint(has_changed.end(), key, false);
  }
  absl::Status read = ForEachChanged(range, command.listing->at, [&](const std::string& key) {
    has_changed[key] = true;
    return true;
  });
  if (!read.ok()) return read;
  size_t bytes = 0;
  for (const auto& [key, changed] : has_changed) {
    if (IsStepFull(command, planned->size(), bytes)) return std::optional(key);
    if (changed) {
      auto found = Get(key, timestamp);
      if (!found.ok()) return found.status();
      if (!found->has_value()) continue;
      bytes += (*found)->version.value.size();
    }
    planned->push_back(Tombstone(key));
  }
  return std::nullopt;
}

absl::StatusOr<CommandResult> Executor::DeleteRange(const Command& command, Timestamp timestamp) {
  CommandResult result;
  result.status = CheckOwner(command);
  if (!result.status.ok()) return result;
  auto duplicate = FindDuplicate(command);
  if (!duplicate.ok()) return duplicate.status();
  if (duplicate->has_value()) return **std::move(duplicate);
  result.status = CheckLocks(command);
  const KeyListing& listing = *command.listing;
  // Compactions may have removed changes below the floor, on some replicas only.
  if (result.status.ok() && listing.at && listing.at < meta_->floor)
    result.status = BusyError("the safe point passed a range delete before it was applied", 5);
  if (!result.status.ok()) return result;

  KeyRange range = meta_->shards.ServedStart(command.range);
  if (!listing.end.empty() && (range.end.empty() || listing.end < range.end))
    range.end = listing.end;
  std::vector<Planned> planned;
  Resume resume = listing.at ? PlanListedDeletes(command, range, timestamp, &planned)
                             : PlanScannedDeletes(command, range, timestamp, &planned);
  if (!resume.ok()) return resume.status();
  Outcome outcome;
  outcome.more = result.more = resume->has_value() || range != command.range;
  if (outcome.more) outcome.resume_key = result.resume_key = resume->value_or(range.end);
  outcome.deleted = result.deleted = planned.size();
  if (!planned.empty()) result.version = timestamp;
  absl::Status read = Number(timestamp, &planned);
  if (!read.ok()) return read;
  // What was read does not count, and the command is executed again.
  if (Attempt::HasMissed()) return result;
  Commit(command, timestamp, std::move(planned), outcome);
  return result;
}

}  // namespace kvd::shard
