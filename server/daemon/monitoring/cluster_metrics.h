// Metrics of the cluster: troubles, and, at the store that leads the controller, what that knows.
#pragma once

#include "server/grpc/cluster_service.h"
#include "server/http/metrics.h"
#include "server/node/node.h"

namespace kvd::server {

// On the loop.
void CollectCluster(node::Node* node, const service::ClusterService& cluster,
                    service::Metrics* metrics);

}  // namespace kvd::server
