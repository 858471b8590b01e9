// Key ranges in which a scan found no live key, so that the next one does not read the dead
// versions there again: the consumed part of a queue, for example. It knows nothing of the state:
// who adds a range vouches for it, and tells of every write from then on.
//
// Lives on the group's loop. Deterministic.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

class EmptyRanges {
 public:
  // A part of a scan.
  struct Part {
    std::optional<KeyRange> range;  // may hold live keys; none: nothing is left
    bool skipped = false;           // a known range lay before it
  };

  static constexpr size_t kBytesMax = 1 << 20;

  // Dead versions that a scan has to read in a row for a range to be worth keeping.
  uint64_t worth() const { return worth_; }
  // For tests.
  void SetWorth(uint64_t versions) { worth_ = versions; }

  // Takes the first part (`reverse`: the last one) off `left` that may hold live keys at `at`.
  Part TakePart(std::optional<KeyRange>* left, Timestamp at, bool reverse);

  // No key of the range is live at `since`, or later unless it is written. Ranges that it touches
  // become one with it.
  void Add(KeyRange range, Timestamp since);

  // The key may be live from now on.
  void Remove(std::string_view key);

  void Clear();
  size_t size() const { return ranges_.size(); }
  // Of memory, about; at most kBytesMax.
  size_t bytes() const { return bytes_; }

 private:
  struct Known {
    std::string end;  // empty: to the last key
    Timestamp since;
    uint64_t used = 0;  // number of the last use
    int cuts = 0;       // writes that it was cut by since a scan saw it whole
  };
  using Ranges = std::map<std::string, Known, std::less<>>;

  static size_t Cost(const Ranges::value_type& range);
  Part TakeFirst(std::optional<KeyRange>* left, Timestamp at);
  Part TakeLast(std::optional<KeyRange>* left, Timestamp at);
  void Insert(std::string start, Known known);
  Ranges::iterator Erase(Ranges::iterator range);

  Ranges ranges_;  // by start; they neither overlap nor touch but where a write has cut them
  size_t bytes_ = 0;
  uint64_t uses_ = 0;
  uint64_t worth_ = 1'000;
};

}  // namespace kvd::storage
