// Metrics of the Raft log's and the state's databases.
#pragma once

#include "server/daemon/disk/databases.h"
#include "server/http/metrics.h"

namespace kvd::server {

// Requires: both are open.
void CollectDatabases(Databases* databases, service::Metrics* metrics);

}  // namespace kvd::server
