// The marker names the cluster that writes to a target. Its token proves that all stores see the
// same target, and that nobody has emptied it. Blocks.
#pragma once

#include "client/archive/archive.h"
#include "kvd/internal/v1/backup_tasks.pb.h"

namespace kvd::backup {

// Writes `own` as the marker, but keeps the token if the marker is this cluster's. The result has
// no ID yet. FAILED_PRECONDITION if the marker has another cluster ID, or if `encrypted` is set and
// the store has no key.
absl::StatusOr<internal::v1::ChainHandle> ClaimTarget(const Archive& archive,
                                                      internal::v1::TargetMarker own,
                                                      bool encrypted);

// ABORTED if the chain cannot continue, because the marker has changed or the store has got a key.
// FAILED_PRECONDITION if the chain is encrypted and the store has no key.
absl::Status CheckTarget(const Archive& archive, const internal::v1::ChainHandle& chain);

}  // namespace kvd::backup
