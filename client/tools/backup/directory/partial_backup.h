// The life cycle of a backup that kvctl writes into a directory. Until the backup is complete, its
// manifest has kPartialSuffix, and records the position at which the backup resumes. Each function
// is durable when it returns.
#pragma once

#include "proto/archive/catalog.h"

namespace kvd::backup {

// `chain` is the timestamp of the full backup. The backup is encrypted if the archive has a key.
absl::StatusOr<Link> BeginLink(const Archive& archive, uint64_t chain, const Manifest& manifest);
// Requires: the segments that the manifest names are durable.
absl::Status SaveProgress(const Link& link);
// Deletes the objects that an interrupted run has left.
absl::Status DeleteUnfinishedSegments(const Link& link);
// Makes the backup restorable.
absl::Status CompleteLink(Link* link);
// Deletes a partial backup of any layout, even if its manifest is unreadable.
absl::Status DiscardLink(const Link& link);

}  // namespace kvd::backup
