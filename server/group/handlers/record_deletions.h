// A leader's deletions of expired records, by the prefixes of their collections. A collection whose
// deletions fail or are slow is stalled, and must not delay the others. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/loop.h"

namespace kvd::shard {

class RecordDeletions {
 public:
  // Records of the collection are due. Returns false if a deletion is already in progress.
  bool Begin(const std::string& prefix, MonotonicTime now) {
    Deletion& deletion = deletions_.try_emplace(prefix, Deletion{now}).first->second;
    deletion.listed_at = now;
    return !std::exchange(deletion.running, true);
  }

  void End(const std::string& prefix, bool succeeded) {
    deletions_.at(prefix).running = false;
    if (succeeded) deletions_.erase(prefix);
  }

  // Also forgets the collections whose records are no longer due.
  std::vector<std::string> Stalled(MonotonicTime now) {
    std::erase_if(deletions_, [now](const auto& one) {
      return !one.second.running && now > one.second.listed_at + kListedAgainWithin;
    });
    std::vector<std::string> stalled;
    for (const auto& [prefix, deletion] : deletions_) {
      if (now > deletion.since + kStalledAfter) stalled.push_back(prefix);
    }
    return stalled;
  }

  bool empty() const { return deletions_.empty(); }

 private:
  // Below the time after which scans wait for an overdue key.
  static constexpr Duration kStalledAfter = milliseconds(500);
  static constexpr Duration kListedAgainWithin = std::chrono::seconds(3);

  struct Deletion {
    MonotonicTime since;  // the first attempt after the last success
    MonotonicTime listed_at = since;
    bool running = false;
  };

  std::map<std::string, Deletion> deletions_;
};

}  // namespace kvd::shard
