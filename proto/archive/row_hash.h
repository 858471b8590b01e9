// The hash of a set of live keys: the sum of the hashes of their rows, so that the order of the
// rows does not matter. Backups store it, so it must not change. Pure.
#pragma once

#include <string>

#include "proto/archive/frames.h"

namespace kvd::backup {

using Hash = internal::v1::BackupHash;

struct RowHash {
  uint64_t high = 0;
  uint64_t low = 0;
};

// Covers the key, the value, the version and the leases, and whether the key expires. The time of
// the expiry is left out, because a shard move shifts it slightly.
RowHash HashOf(std::string_view key, std::string_view value, const v1::Version& version);
inline RowHash HashOf(const Row& row) {
  return HashOf(row.key(), row.version().value(), row.version());
}

// A version from before cluster version 2 expires at its timestamp, without a deletion. The stores
// mark it by setting this bit of `expires_at`, which is otherwise a whole millisecond.
inline constexpr uint64_t kExpiresSilently = 1;
inline bool IsLiveAt(const Row& row, uint64_t at) {
  uint64_t expiry = row.version().expires_at();
  return !row.deleted() && ((expiry & kExpiresSilently) == 0 || at <= expiry);
}

void AddRowHash(const RowHash& row, Hash* sum);
void AddHash(const Hash& rows, Hash* sum);

// DATA_LOSS, which names the range, unless the hashes of the chain and of the cluster are equal.
absl::Status CompareHashes(const v1::KeyRange& keys, uint64_t timestamp, const Hash& of_chain,
                           const Hash& of_cluster);

}  // namespace kvd::backup
