// The checks that precede a store's writes to a target. Blocks.
#pragma once

#include "proto/archive/marker.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

// Writes `own` as the marker, but keeps the token unless it takes the target over. The result has
// no ID yet. FAILED_PRECONDITION if the marker has another cluster ID or a key that the store
// lacks, or a condition of `request` does not hold.
absl::StatusOr<internal::v1::ChainHandle> ClaimTarget(const Archive& archive, Marker own,
                                                      const TaskRequest::Prepare& request);

// FAILED_PRECONDITION if the marker is missing, or the store lacks its key.
absl::StatusOr<Marker> ReadUsableMarker(const Archive& archive);
// Fails likewise. ALREADY_EXISTS if another cluster has claimed the target, ABORTED if the chain is
// unencrypted and the store has got a key.
absl::Status CheckTarget(const Archive& archive, const internal::v1::ChainHandle& chain);

}  // namespace kvd::backup
