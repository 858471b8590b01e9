// The first store of a cluster that begins now.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "server/daemon/config/server_options.h"
#include "server/datadir/data_directory.h"

namespace kvd::server {

// Who that store is. `cluster_id` 0: a random one.
StoreIdentity NewCluster(uint64_t cluster_id);

// Makes the empty data directory that of the first store of a new cluster, which is then started
// like every other one. Gives the cluster's id. FAILED_PRECONDITION if the directory has data.
absl::StatusOr<uint64_t> FoundCluster(const ServerOptions& options);

}  // namespace kvd::server
