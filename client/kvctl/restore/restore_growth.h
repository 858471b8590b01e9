// The effect of a restore on storage quotas.
#pragma once

#include "client/tools/atomic/keyspace_growth.h"
#include "client/tools/backup/contents.h"
#include "client/tools/backup/restore.h"

namespace kvd::kvctl {

// Adds the keys in `options.range` that differ between the chain and the cluster. Returns false if
// the chain cannot be compared. Changes nothing.
absl::StatusOr<bool> AddRestoreGrowth(const std::vector<backup::Link>& chain,
                                      const backup::RestoreOptions& options, Client* client,
                                      backup::KeyspaceGrowth* growth);

// For a restore without a bulk change, which the stores would check. Fails if the net effect
// outside of etcd's keyspaces exceeds a quota. Changes nothing.
absl::Status CheckRestoreFitsQuotas(const std::vector<backup::Link>& chain,
                                    const backup::Contents& contents,
                                    backup::RestoreOptions options, Client* client);

}  // namespace kvd::kvctl
