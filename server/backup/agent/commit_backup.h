// Completes a backup. Blocks.
#pragma once

#include "proto/archive/archive.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

// Collects the segments of all parts, and writes the manifest. ALREADY_EXISTS if the chain has a
// backup that the controller does not know. ABORTED if its last backup or an index is unreadable.
absl::Status CommitBackup(const Archive& archive, const TaskRequest::Commit& commit);

// Also succeeds if an earlier attempt has written the manifest, and the target forbids overwrites.
absl::Status SaveManifest(const Archive& archive, const std::string& folder,
                          const internal::v1::BackupManifest& manifest, bool encrypted);

}  // namespace kvd::backup
