// The ranges ahead of ascending keys, such as the numbers that a queue has yet to use. Each of
// these keys is looked up before its first write, and no cached row can show that it is absent.
//
// The caller reports every write. Lives on the group's loop. Deterministic.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

class KeyGaps {
 public:
  // Whether the key is known not to be live at `at`.
  bool Contains(std::string_view key, Timestamp at) const;
  // A lookup in the engine has found no version of the key.
  void NoteAbsent(std::string_view key);
  // A range in which so many lookups have found nothing. Forgets it, and the ranges with fewer.
  std::optional<KeyRange> TakeCandidate(size_t lookups_min);
  // No key of the range is live at `since`, or later unless it is written.
  void Add(KeyRange range, Timestamp since);
  // The key may be live from now on. Its gap then begins after it.
  void Remove(std::string_view key);
  void Clear() { gaps_.clear(); }

 private:
  struct Gap {
    std::string start;
    Timestamp since;
  };

  std::map<std::string, Gap, std::less<>> gaps_;        // by their ends; they do not overlap
  std::map<std::string, size_t, std::less<>> lookups_;  // by the keys' common prefix
};

}  // namespace kvd::storage
