// The last value of a key that a standby has discarded: docs/internals/standby/roles.md. It is
// stored as an outcome without a writer, so no ordinary read sees it, and it moves with its shard.
// The field `outcome` has the value's own timestamp (8 B), and the TTL of its etcd lease in
// seconds (varint). From cluster version 24.
#pragma once

#include <string>
#include <utility>

#include "proto/foundation/encoding/codec.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {

inline bool IsSaved(const Version& version) {
  return version.kind == VersionKind::kOutcome && !version.writer && version.outcome.size() > 8;
}
inline bool IsSaved(std::string_view encoded) {
  const std::optional<Version> version = DecodeVersion(encoded);
  return version && IsSaved(*version);
}

inline std::string EncodeSaved(Timestamp timestamp, uint64_t lease_ttl_s, Version version) {
  std::string fields;
  Writer writer(&fields);
  writer.Fixed64(timestamp.value());
  writer.Varint(lease_ttl_s);
  version.kind = VersionKind::kOutcome;
  version.writer = {};
  version.outcome = fields;
  return Encode(version);
}

// Requires: the version is a saved one, or its original.
inline uint64_t SavedLeaseTtl(const Version& version) {
  return Reader(version.outcome.substr(8)).Varint();
}

// Requires: IsSaved.
inline std::pair<Timestamp, Version> OriginalOf(Version saved) {
  const Timestamp timestamp(Reader(saved.outcome).Fixed64());
  saved.kind = VersionKind::kValue;
  return {timestamp, saved};
}

}  // namespace kvd::storage
