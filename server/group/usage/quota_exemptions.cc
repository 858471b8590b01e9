#include "server/group/usage/quota_exemptions.h"

#include <algorithm>

#include "proto/types/recipe_keys.h"

namespace kvd::shard {
namespace {

// The key without the number that ends it; empty if it has none.
std::string_view StemOf(std::string_view key) {
  std::string_view stem = key.substr(0, key.size() - std::min(key.size(), recipes::kNumberDigits));
  return recipes::NumberIn(stem, key) ? stem : "";
}

bool IsPutOfAtMost(const Operation& op, size_t value_bytes) {
  return op.type == Operation::Type::kPut && op.value.size() <= value_bytes;
}

// Setting a TTL, and dropping an index of a collection, must write before they can free space.
// A delete that bypasses an index must set the collection's repair mark.
bool PreparesDeletes(const Operation& op) {
  constexpr size_t kDefinitionBytesMax = 64 << 10, kRepairMarkBytesMax = 64;
  return (op.type == Operation::Type::kSetTtl && op.ttl_ms != 0) ||
         (op.key.ends_with("/.collection") && IsPutOfAtMost(op, kDefinitionBytesMax)) ||
         (op.key.ends_with("/.needs-repair") && IsPutOfAtMost(op, kRepairMarkBytesMax));
}

}  // namespace

bool IsPartOfClaim(const Operation& op) {
  constexpr size_t kOwnerBytesMax = 256, kAttemptsBytesMax = 21;
  const std::string_view stem = StemOf(op.key);
  if (stem.ends_with('!')) return op.leased && IsPutOfAtMost(op, kOwnerBytesMax);
  // Below cluster version 23, each claim and cancellation writes the queue's mark.
  return (stem.ends_with("!#") || op.key.ends_with("!.")) && IsPutOfAtMost(op, kAttemptsBytesMax);
}

std::vector<std::string> DrainedQueues(const std::vector<Operation>& operations) {
  constexpr size_t kQueuesMax = 16;
  std::vector<std::string> queues;
  for (const Operation& op : operations) {
    if (op.type != Operation::Type::kDelete || queues.size() == kQueuesMax) continue;
    // An item that is not delayed is always removed together with its claim.
    const std::string_view stem = StemOf(op.key);
    if (!stem.ends_with('!') && !stem.ends_with("/@")) continue;
    std::string queue(stem.substr(0, stem.size() - 1));
    if (stem.ends_with('!')) queue += '/';
    if (std::ranges::find(queues, queue) == queues.end()) queues.push_back(std::move(queue));
  }
  return queues;
}

bool MayExceedQuota(const Operation& op, const std::vector<std::string>& drained,
                    std::string_view prefix) {
  // The number of an item that a user's transaction pushes is reserved in a separate write.
  const bool counter = op.key.ends_with('#') && IsPutOfAtMost(op, recipes::kNumberDigits);
  if (counter || PreparesDeletes(op)) return true;
  // An item may move to a queue under another quota, as a dead letter does.
  const bool numbered = !StemOf(op.key).empty();
  return std::ranges::any_of(
      drained, [&](const std::string& queue) { return numbered || queue.starts_with(prefix); });
}

}  // namespace kvd::shard
