#include "server/group/replica/copied_rows.h"

#include <algorithm>

namespace kvd::shard {

void WriteCopiedRow(ReplicaState& replica, const ShardRow& row, uint64_t expiring_ms,
                    storage::WriteBatch& batch) {
  auto version = *storage::DecodeVersion(row.version);
  std::string key = storage::VersionKey(replica.group, row.key, row.timestamp);
  if (uint64_t left_ms = EndOf(version.expiry); left_ms != 0) {
    uint64_t end_ms = std::max(expiring_ms, replica.meta.expiring.millis) + left_ms;
    version.expiry = ExpiryAt(end_ms);
    batch.Put(key, storage::Encode(version));
    return replica.meta.StoreDue(batch, replica.group, end_ms, row.key);
  }
  batch.Put(key, row.version);
  if (version.kind == storage::VersionKind::kTombstone) replica.sweeper.NoteDeath(row.timestamp);
  if (!version.expiry) return;
  replica.sweeper.NoteDeath(version.expiry);
  replica.no_expiries = false;
  // A version that has already expired needs no clock advance.
  if (version.expiry > replica.meta.clock) batch.Put(ExpiryKey(replica.group, version.expiry), "");
}

}  // namespace kvd::shard
