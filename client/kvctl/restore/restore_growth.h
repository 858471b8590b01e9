// The effect of a restore on the quotas of etcd keyspaces.
#pragma once

#include "client/tools/atomic/keyspace_growth.h"
#include "client/tools/backup/restore.h"

namespace kvd::kvctl {

// Adds the keys in `options.range` that differ between the chain and the cluster. Returns false if
// the chain cannot be compared. Changes nothing.
absl::StatusOr<bool> AddRestoreGrowth(const std::vector<backup::Link>& chain,
                                      const backup::RestoreOptions& options, Client* client,
                                      backup::KeyspaceGrowth* growth);

}  // namespace kvd::kvctl
