// Reads the numbered keys of one name, without those of other names that lie among them
// (proto/types/recipe_keys.h).
#pragma once

#include <string>
#include <vector>

#include "proto/types/recipe_keys.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

struct EntryQuery {
  std::string prefix;
  uint64_t first = 0;  // numbers, both inclusive
  uint64_t last = recipes::kNumberMax;
  uint64_t limit = 0;  // 0: all
  bool reverse = false;
  bool keys_only = true;
};

struct Entry {
  uint64_t number = 0;
  const v1::Version* version = nullptr;  // valid until the body returns
};

// The scans are not validated.
absl::StatusOr<std::vector<Entry>> ReadEntries(Transaction& t, const EntryQuery& query);

// The number in a counter; 0 if it is missing. FAILED_PRECONDITION if it has other data.
absl::StatusOr<uint64_t> ParseCounter(const std::string& key, Transaction::Value value);

// Deletes a key that was put with this lease. The lease's record of the key is deleted too if that
// involves no other group; otherwise the keeper of leases deletes it later.
void DeleteLeased(const Context& context, Transaction& t, const std::string& key, uint64_t lease);

}  // namespace kvd::served
