#include "server/group/etcd/key_index.h"

#include <algorithm>

#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/storage_quota.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::etcd {

uint64_t ChargedBytes(std::string_view key, std::string_view value) {
  return WithoutEtcdPrefix(key).size() + value.size() + kQuotaBytesPerVersion;
}

void PutIndexVersion(GroupId group, std::string_view key, Timestamp at,
                     const storage::Version& version, uint64_t bytes, storage::WriteBatch* batch) {
  std::string index_key = std::string(kIndexPrefix).append(WithoutEtcdPrefix(key));
  storage::Version indexed{.kind = version.kind, .stamp = version.stamp};
  std::string size;
  if (version.kind == storage::VersionKind::kValue) {
    Writer(&size).Varint(bytes);
    indexed.value = size;
    indexed.crc32c = ValueChecksum(index_key, size);
    indexed.expiry = version.expiry;
  }
  batch->Put(storage::VersionKey(group, index_key, at), storage::Encode(indexed));
}

void KeyIndex::Add(GroupId group, std::string_view key, Timestamp at,
                   const storage::Version& version, uint64_t bytes_before,
                   storage::WriteBatch* batch) {
  if (!started) return;
  bool live = version.kind == storage::VersionKind::kValue;
  uint64_t bytes = ChargedBytes(key, version.value);
  PutIndexVersion(group, key, at, version, bytes, batch);
  dead_bytes += bytes_before + (live ? 0 : bytes);
  // The build counts a later key when it reaches it.
  if (!complete_at && WithoutEtcdPrefix(key) >= cursor) return;
  live_bytes = live_bytes - std::min(live_bytes, bytes_before) + (live ? bytes : 0);
}

void KeyIndex::Encode(Writer& w) const {
  w.Byte(started);
  w.Fixed64(complete_at.value());
  w.Bytes(cursor);
  for (uint64_t bytes : {live_bytes, dead_bytes, compacted_bytes}) w.Varint(bytes);
}

KeyIndex KeyIndex::Decode(Reader& r) {
  return {.started = r.Byte() != 0,
          .complete_at = Timestamp(r.Fixed64()),
          .cursor = std::string(r.Bytes()),
          .live_bytes = r.Varint(),
          .dead_bytes = r.Varint(),
          .compacted_bytes = r.Varint()};
}

}  // namespace kvd::etcd
