// Creates the etcd keyspaces that a restore needs.
#pragma once

#include <vector>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/contents.h"
#include "client/tools/backup/restore.h"

namespace kvd::kvctl {

// Keyspaces that exist keep their definitions. Throws a Failure.
void RestoreKeyspaces(const std::vector<backup::Link>& chain, const backup::Contents& contents,
                      const backup::RestoreOptions& options, Client* client,
                      client::AnyStore* stores);

}  // namespace kvd::kvctl
