// The index of a keyspace's keys, and its size. From cluster version 11 on. Pure.
//
// Each version of a key has a second one under kIndexPrefix, with the same stamp but with the key's
// size as its value. A range of the index is much smaller than the range itself. The prefix is
// outside the group's only shard, and garbage collection treats these versions like all others.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/encoding/codec.h"
#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/version.h"

namespace kvd::etcd {

inline constexpr std::string_view kIndexPrefix = "i:";

// The size that a version counts towards the quota. `key` has kvd's prefix.
uint64_t ChargedBytes(std::string_view key, std::string_view value);
// The same from the value of an index version.
inline uint64_t IndexedBytes(std::string_view value) { return Reader(value).Varint(); }

struct KeyIndex {
  bool started = false;   // writes maintain it
  Timestamp complete_at;  // it serves reads from this timestamp on; 0: it is being built
  // The next key of the build, and later of the purge; without kvd's prefix.
  std::string cursor;

  uint64_t live_bytes = 0;
  uint64_t dead_bytes = 0;       // of all versions that were ever replaced, and of all tombstones
  uint64_t compacted_bytes = 0;  // the part of dead_bytes that is compacted

  uint64_t bytes() const { return live_bytes + dead_bytes - compacted_bytes; }
  bool Covers(Timestamp at) const { return complete_at && at >= complete_at; }

  // Records a new version of a key. `bytes_before`: ChargedBytes of the live version; 0: none.
  void Add(GroupId group, std::string_view key, Timestamp at, const storage::Version& version,
           uint64_t bytes_before, storage::WriteBatch* batch);

  void Encode(Writer& w) const;
  static KeyIndex Decode(Reader& r);
};

// Writes the index version for `version`, whose value is not used.
void PutIndexVersion(GroupId group, std::string_view key, Timestamp at,
                     const storage::Version& version, uint64_t bytes, storage::WriteBatch* batch);

}  // namespace kvd::etcd
