// Metrics of the groups that one host runs, and of the host itself.
#pragma once

#include "raft/host/host_set.h"
#include "server/cluster/replicas/groups.h"
#include "server/http/metrics.h"

namespace kvd::server {

// `groups` are those of the host. On its loop.
void CollectHost(const raft::HostSet& host, const node::Groups& groups, service::Metrics* metrics);

}  // namespace kvd::server
