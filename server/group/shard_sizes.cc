#include "server/group/shard_sizes.h"

#include <algorithm>

#include "proto/types/own_keys.h"
#include "proto/types/recipe_keys.h"
#include "server/storage/engine/middle.h"

namespace kvd::shard {

void ShardSizes::Measure() {
  constexpr int kLookedAtMax = 500;
  constexpr int kMeasuredMax = 8;
  MonotonicTime now = replica_.loop->Now();
  if (now >= next_roll_) {
    next_roll_ = now + std::chrono::seconds(1);
    replica_.load.Roll(now);
  }
  const ShardTable::Map& shards = replica_.meta.shards.shards();
  auto it = measured_.empty() ? shards.begin() : shards.upper_bound(measured_);
  int measured = 0;
  for (int i = 0; i < kLookedAtMax && measured < kMeasuredMax && it != shards.end(); ++i, ++it) {
    const ShardDescriptor& shard = it->second;
    if (shard.state == ShardState::kServing && replica_.load.NeedsMeasuring(shard.id, now)) {
      auto [begin, end] = storage::VersionBounds(replica_.group, shard.range);
      uint64_t bytes = 0;
      bool known = size_look_up_.Try(replica_.loop_disk, [&, begin = begin, end = end] {
        bytes = replica_.engine->ApproximateBytes(begin, end);
      });
      // Continues with this shard next time.
      if (!known) return;
      replica_.load.NoteBytes(shard.id, bytes, now);
      ++measured;
    }
    measured_ = it->first;
  }
  if (it == shards.end()) measured_.clear();
}

absl::StatusOr<std::string> ShardSizes::MiddleOf(const ShardDescriptor& shard) const {
  absl::StatusOr<std::string> middle = std::string();
  bool known = middle_look_up_.Try(replica_.loop_disk, [&] { middle = FindMiddle(shard); });
  if (known) return middle;
  return absl::UnavailableError("the shard's sizes are being read from disk");
}

absl::StatusOr<std::string> ShardSizes::FindMiddle(const ShardDescriptor& shard) const {
  auto [begin, end] = storage::VersionBounds(replica_.group, shard.range);
  auto middle = storage::MiddleKey(*replica_.engine, begin, end);
  if (!middle.ok() || middle->empty()) return middle;
  auto key = storage::UserKeyOf(*middle);
  // The stores' own keys stay together.
  if (key) *key = std::min(*key, OwnKeysStart());
  const auto name = key ? recipes::NameOfSharedKey(*key) : std::nullopt;
  if (name && *name > shard.range.start) key->resize(name->size());
  if (!key || *key <= shard.range.start || !shard.range.Contains(*key)) return std::string();
  // If it is the first one, nothing would be on its left.
  auto it = replica_.engine->SeekFirst({.lower = begin, .upper = *middle});
  if (!it->status().ok()) return it->status();
  bool first = !it->Valid() || storage::UserKeyOf(it->key()) == key;
  return first ? std::string() : std::string(*key);
}

}  // namespace kvd::shard
