// Finds the keys that were put with leases. Lives on the loop of the dispatcher that it asks.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/items/items.h"
#include "proto/types/key_range.h"
#include "server/request/protocol/paged_scan.h"

namespace kvd::lease {

// Executes a request for the stores' own keys, or anybody's; calls back once.
using Execute = service::ItemExecutor;

struct AttachedKeys {
  struct Key {
    uint64_t lease = 0;
    std::string key;
    uint64_t version = 0;   // that was written with the lease
    bool attached = false;  // that version is still the key's last put
    bool modified = false;  // the value was modified since that put
  };
  std::vector<Key> keys;
  uint64_t read_at = 0;  // their records: a timestamp
  bool more = false;     // there are more records than were asked for
  std::string next;      // the first of those, or a key before it
};

// The keys of the first `limit` records in the range, in order. Calls back once.
void FindAttached(const Execute& execute, const KeyRange& records, uint64_t limit,
                  std::function<void(absl::StatusOr<AttachedKeys>)> done);

}  // namespace kvd::lease
