// Completes a backup. Blocks.
#pragma once

#include "client/archive/archive.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

// Collects the segments of all parts, and writes the manifest. ABORTED if the chain in the target
// is not the one that the controller has recorded, or an index is unreadable.
absl::Status CommitBackup(const Archive& archive, const TaskRequest::Commit& commit);

}  // namespace kvd::backup
