// Finds the keys of a range that have changed since a timestamp, in the engine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"
#include "server/storage/engine/engine.h"

namespace kvd::shard {

// Returns whether to continue.
using ChangedKey = absl::FunctionRef<bool(const std::string&)>;

// Calls `changed` once for each key of `range` that has a value or a tombstone above `since`, in
// key order. SST files without such versions are not read. After about `bytes_max` bytes of
// versions, but never within the first key, it stops and returns the key at which to resume.
// If `since` is below the group's floor, deleted keys may be missing.
absl::StatusOr<std::optional<std::string>> ScanChanges(const storage::View& view, GroupId group,
                                                       const KeyRange& range, Timestamp since,
                                                       std::optional<uint64_t> bytes_max,
                                                       ChangedKey changed);

}  // namespace kvd::shard
