// Reads and watches the numbered keys of one recipe, without those of other names that lie among
// them (proto/types/recipe_keys.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "kvd/client.h"
#include "proto/types/key_range.h"
#include "proto/types/recipe_keys.h"

namespace kvd::recipes {

using Clock = std::chrono::steady_clock;

// The deadline of a wait that begins now.
Clock::time_point EndOf(std::chrono::milliseconds wait);

struct Entry {
  std::string key;
  uint64_t number = 0;
  Value value;
};
// One snapshot.
struct Entries {
  std::vector<Entry> rows;
  uint64_t timestamp = 0;
};
struct EntryQuery {
  std::string prefix;  // the name, and '/' or '!'
  uint64_t first = 0;  // numbers, both inclusive
  uint64_t last = kNumberMax;
  uint64_t limit = 0;  // 0: all
  bool reverse = false;
  bool keys_only = false;
  uint64_t timestamp = 0;  // 0: now
};
absl::StatusOr<Entries> ReadEntries(Client* client, const EntryQuery& query);
// The same without keeping the entries. Returns the timestamp.
absl::StatusOr<uint64_t> VisitEntries(Client* client, const EntryQuery& query,
                                      const std::function<void(Entry)>& visit);

// The smallest range that has the keys of the query.
KeyRange RangeOf(const EntryQuery& query);

inline constexpr std::chrono::seconds kReadAgainAfter{2};

// Waits until `until` for a change, after the timestamp, of a numbered key of one of `queries`,
// which are in key order. Also returns after an error, and after `interval`: the caller reads
// again in any case.
void AwaitChange(Client* client, const std::vector<EntryQuery>& queries, uint64_t after,
                 Clock::time_point until, std::chrono::seconds interval = kReadAgainAfter);

}  // namespace kvd::recipes
