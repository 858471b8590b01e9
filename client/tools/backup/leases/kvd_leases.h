// Grants the leases of a backup again, and writes their keys. Blocks.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/client.h"

namespace kvd::backup {

struct LeasedKey {
  std::string_view key;
  std::string_view value;
  std::optional<std::chrono::steady_clock::time_point> expires;  // by its own TTL
};

struct SavedLease {
  uint64_t id = 0;
  std::chrono::milliseconds ttl{0};
  std::string owner;
  std::vector<LeasedKey> keys;
};

struct LeaseDestination {
  client::AnyStore* stores = nullptr;
  Client* client = nullptr;
  uint64_t began = 0;  // a lease that has ended after this timestamp is not granted again
  const std::atomic<bool>* cancel = nullptr;
};

// Keeps all leases alive until the last key is written. Returns the number of keys that were
// omitted because their lease or their TTL has ended.
absl::StatusOr<uint64_t> WriteKvdLeases(const std::vector<SavedLease>& leases,
                                        const LeaseDestination& destination);

}  // namespace kvd::backup
