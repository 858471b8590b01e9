// Reads and watches the numbered keys of one barrier, without those of other names that lie among
// them (proto/types/recipe_keys.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "kvd/client.h"

namespace kvd::recipes {

struct Entry {
  std::string key;
  uint64_t number = 0;
};
// One snapshot.
struct Entries {
  std::vector<Entry> rows;
  uint64_t timestamp = 0;
};
// Reads the first `limit` entries whose numbers are `first` to `last`.
absl::StatusOr<Entries> ReadEntries(Client* client, const std::string& prefix, uint64_t first,
                                    uint64_t last, uint64_t limit);

// Waits until `until` for a change of the key after the timestamp. Also returns after an error, and
// after two seconds: the caller reads again in any case.
void AwaitChange(Client* client, const std::string& key, uint64_t after,
                 std::chrono::steady_clock::time_point until);

}  // namespace kvd::recipes
