// Keys whose lease has lost its records in a recovery of the last shard, so that it never ends.
// All functions block.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/lib/connection/any_store.h"
#include "kvd/client.h"

namespace kvd::backup {

// The version of each such key.
using OrphanedKeys = std::map<std::string, uint64_t>;

// Scans all keys, and keeps the leased ones in memory. Other clients may write meanwhile.
absl::StatusOr<OrphanedKeys> FindOrphanedKeys(client::AnyStore* stores);
// Spares, and removes from `keys`, those that were written since.
absl::Status DeleteOrphanedKeys(Client* client, OrphanedKeys* keys);

}  // namespace kvd::backup
