// Calls of the Bulk service at a simulated store, without gRPC.
#pragma once

#include "server/cluster/bulk/ask_bulk.h"
#include "tests/sim/harness/node_store.h"

namespace kvd::sim {

// Both require that the store runs. They never call back if it crashes.
void CallBulk(NodeStore& store, const internal::v1::BulkRequest& request, node::BulkDone done);
void CallStageBlocks(NodeStore& store, const v1::StageBlocksRequest& request, node::BulkDone done);

}  // namespace kvd::sim
