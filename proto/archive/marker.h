// The marker of a target that the stores write. It names the cluster, and lets each store check
// that it sees the same target and has the right key. Blocks.
//
//   MARKER = crc32c (4 B) TargetMarker
#pragma once

#include "kvd/internal/v1/backup_tasks.pb.h"
#include "proto/archive/archive.h"

namespace kvd::backup {

using Marker = internal::v1::TargetMarker;

// Its token is 0 if it is missing or corrupt.
absl::StatusOr<Marker> ReadMarker(ObjectStore* objects);
// Sets `wrapped_key` for the archive's first key, if it has one, and writes the marker. Without
// `replaces`, it fails as ObjectStore::Create does.
absl::Status WriteMarker(const Archive& archive, Marker* marker, bool replaces = true);
// FAILED_PRECONDITION if the marker has a key that the archive's keys do not decrypt.
absl::Status CheckMarkerKey(const Archive& archive, const Marker& marker);

}  // namespace kvd::backup
