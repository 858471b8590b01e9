#include "tests/sim/world/bulk_calls.h"

#include "server/cluster/bulk/block_stager.h"

namespace kvd::sim {

void CallBulk(NodeStore& store, const internal::v1::BulkRequest& request, node::BulkDone done) {
  NodeProcess& process = store.process();
  process.loop->Post([&process, request, done = std::move(done)] {
    node::AskBulk(&process.node->caller(), request, done);
  });
}

void CallStageBlocks(NodeStore& store, const v1::StageBlocksRequest& request, node::BulkDone done) {
  NodeProcess& process = store.process();
  process.loop->Post([&process, request, done = std::move(done)] {
    if (process.guest == nullptr) {
      process.guest = std::make_shared<node::BlockStager>(
          process.loop.get(), &process.node->caller(), process.worker.get());
    }
    std::static_pointer_cast<node::BlockStager>(process.guest)->Stage({}, request, done);
  });
}

}  // namespace kvd::sim
