// Keeps the revisions of restored etcd keyspaces from falling.
#pragma once

#include "client/tools/backup/leases/etcd_leases.h"
#include "client/tools/backup/restore.h"
#include "proto/archive/manifest.h"

namespace kvd::kvctl {

// Raises the revision of each keyspace in the range that does not continue the backup's keyspace:
// all of them in another cluster, and otherwise those that were created again. Call it before the
// first write. Warns of the keyspaces that it cannot reach. Throws a Failure.
void RaiseRestoredRevisions(const backup::Manifest& manifest, const backup::RestoreOptions& options,
                            bool other_cluster, const backup::EtcdLeases& etcd);

}  // namespace kvd::kvctl
