// Lets a read-only transaction finish although its keys keep changing. Pure.
//
// A commit evaluates all of its conditions at one timestamp, in one log entry or under shared
// locks, even if one of them fails. The state of their keys at that timestamp was the true state at
// a moment during the transaction. So a retry that reads only those keys, at that timestamp, is
// strictly serializable without another commit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "kvd/client.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::client {

class LockedReads {
 public:
  // A commit without writes has evaluated `conditions` at `timestamp`, and one of them failed.
  void NoteFailure(std::vector<Condition> conditions, uint64_t timestamp) {
    locked_ = std::move(conditions);
    timestamp_ = timestamp;
  }

  // The timestamp at which the next attempt reads; 0: the present.
  uint64_t timestamp() const { return timestamp_; }

  // Whether reads at timestamp() with these conditions need no commit.
  bool Cover(const std::vector<Condition>& conditions) const {
    if (timestamp_ == 0) return false;
    std::set<std::string_view> keys;
    std::vector<Condition> ranges;
    for (const Condition& c : locked_) {
      keys.insert(c.key);
      if (c.test == Condition::Test::kUnchanged) ranges.push_back(c);
    }
    return std::all_of(conditions.begin(), conditions.end(), [&](const Condition& c) {
      return (RangeOf(c).end == c.key + '\0' && keys.contains(c.key)) || Has(ranges, c);
    });
  }

  // For an attempt whose reads were not covered. The next one may differ again, so this adds
  // conditions that always hold: on the earlier attempts' keys, and on the whole `scanned` ranges,
  // of which a scan with a limit reads a varying part.
  void Widen(const std::vector<Condition>& scanned, std::vector<Condition>* conditions) const {
    if (timestamp_ == 0) return;
    for (const auto* others : {&scanned, &locked_}) {
      for (const Condition& other : *others) {
        if (conditions->size() >= kRangeConditionsMax || Has(*conditions, other)) continue;
        KeyRange range = RangeOf(other);
        conditions->push_back(
            Condition::Unchanged(range.start, range.end, kTimestampMax.value() - 1));
      }
    }
  }

  // For reads of other keys at each attempt, such as an entry named by a changing counter: adds a
  // condition that always holds on the prefix that each new key shares with an earlier one.
  // Prefixes only get shorter, so the attempts end. Returns whether it has added any.
  bool WidenToPrefixes(std::vector<Condition>* conditions) const {
    const size_t reads = conditions->size();
    if (reads >= kRangeConditionsMax) return false;
    for (size_t i = 0; i < reads && timestamp_ != 0; ++i) {
      const Condition read = (*conditions)[i];
      if (Has(locked_, read)) continue;
      size_t shared = 1;
      for (const Condition& earlier : locked_) {
        auto differ = std::ranges::mismatch(read.key, earlier.key).in1;
        shared = std::max(shared, static_cast<size_t>(differ - read.key.begin()));
      }
      std::string prefix = read.key.substr(0, shared);
      Condition range = Condition::Unchanged(prefix, PrefixEnd(prefix), kTimestampMax.value() - 1);
      if (conditions->size() < kRangeConditionsMax && !Has(*conditions, range))
        conditions->push_back(std::move(range));
    }
    return conditions->size() > reads;
  }

 private:
  static KeyRange RangeOf(const Condition& c) {
    return {c.key, c.test == Condition::Test::kUnchanged ? c.value : c.key + '\0'};
  }
  static bool Has(const std::vector<Condition>& conditions, const Condition& wanted) {
    KeyRange range = RangeOf(wanted);
    return std::any_of(conditions.begin(), conditions.end(),
                       [&range](const auto& c) { return RangeOf(c).Contains(range); });
  }

  std::vector<Condition> locked_;
  uint64_t timestamp_ = 0;
};

}  // namespace kvd::client
