// What was written lately. Of shards that are being copied away the keys: the next round of a move
// then need not look through the whole shard. Of all shards the changes, for who watches them. In
// memory on each replica; what is not known of is found in the engine.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "proto/types/shard.h"
#include "server/group/apply/change_log.h"

namespace kvd::shard {

class RecentWrites {
 public:
  struct Shard {
    KeyRange range;
    // Every key with a version above is among the keys.
    Timestamp since;
    std::map<std::string, Timestamp, std::less<>> keys;  // the newest version of each
    size_t bytes = 0;
  };

  explicit RecentWrites(size_t bytes_max, size_t changes_bytes_max = 0)
      : bytes_max_(bytes_max), changes_(changes_bytes_max), outcomes_(changes_bytes_max / 8) {}

  ChangeLog& changes() { return changes_; }
  const ChangeLog& changes() const { return changes_; }
  // The outcome versions, for a standby. Complete only above the since() of both logs.
  ChangeLog& outcomes() { return outcomes_; }
  const ChangeLog& outcomes() const { return outcomes_; }

  bool empty() const { return shards_.empty(); }
  const Shard* Find(ShardId id) const {
    auto it = shards_.find(id);
    return it != shards_.end() ? &it->second : nullptr;
  }

  // The shard is being copied away, and nothing was written to it after `now` yet.
  void Watch(const ShardDescriptor& shard, Timestamp now) {
    Shard& watched = shards_[shard.id];
    if (!watched.since) watched.since = now;
    watched.range = shard.range;
    if (shard.copied <= watched.since) return;
    // The other end has those.
    std::erase_if(watched.keys, [&](const auto& entry) {
      bool has = entry.second <= shard.copied;
      if (has) watched.bytes -= CostOf(entry.first);
      return has;
    });
    watched.since = shard.copied;
  }
  void Forget(ShardId id) { shards_.erase(id); }
  void Clear() { shards_.clear(); }

  // Keys of the range have got versions at `timestamp` that were not noted.
  void Skip(const KeyRange& range, Timestamp timestamp) {
    for (auto& [id, shard] : shards_) {
      if (shard.range.Overlaps(range)) shard.since = std::max(shard.since, timestamp);
    }
  }

  void Note(std::string_view key, Timestamp timestamp) {
    for (auto& [id, shard] : shards_) {
      if (!shard.range.Contains(key)) continue;
      auto known = shard.keys.find(key);
      if (known != shard.keys.end()) {
        known->second = timestamp;
        return;
      }
      shard.bytes += CostOf(key);
      shard.keys.emplace(key, timestamp);
      if (shard.bytes <= bytes_max_) return;
      // More than is worth it: from here on anew.
      shard.keys.clear();
      shard.bytes = 0;
      // What an output leaves is of an earlier time than what is written beside it.
      shard.since = std::max(shard.since, timestamp);
      return;
    }
  }

 private:
  static size_t CostOf(std::string_view key) { return key.size() + 96; }

  const size_t bytes_max_;
  std::map<ShardId, Shard> shards_;
  ChangeLog changes_;
  ChangeLog outcomes_;
};

}  // namespace kvd::shard
