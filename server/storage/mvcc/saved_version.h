// The last value of a key that a standby has discarded: docs/internals/standby/roles.md. It is
// stored as an outcome without a writer, so no ordinary read sees it, and it moves with its shard.
// The field `outcome` has the value's own timestamp (8 B). From cluster version 24.
#pragma once

#include <string>
#include <utility>

#include "proto/foundation/encoding/codec.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {

inline bool IsSaved(const Version& version) {
  return version.kind == VersionKind::kOutcome && !version.writer && version.outcome.size() == 8;
}
inline bool IsSaved(std::string_view encoded) {
  const std::optional<Version> version = DecodeVersion(encoded);
  return version && IsSaved(*version);
}

inline std::string EncodeSaved(Timestamp timestamp, Version version) {
  std::string own_timestamp;
  Writer(&own_timestamp).Fixed64(timestamp.value());
  version.kind = VersionKind::kOutcome;
  version.writer = {};
  version.outcome = own_timestamp;
  return Encode(version);
}

// Requires: IsSaved.
inline std::pair<Timestamp, Version> OriginalOf(Version saved) {
  const Timestamp timestamp(Reader(std::exchange(saved.outcome, {})).Fixed64());
  saved.kind = VersionKind::kValue;
  return {timestamp, saved};
}

}  // namespace kvd::storage
