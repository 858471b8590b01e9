// The public Bulk service, at any store. Blocks go to their groups, and all other calls to the
// controller's leader. Lives on the store's loop.
#pragma once

#include <memory>

#include "kvd/v1/bulk.grpc.pb.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {

class Metrics;

class BulkService {
 public:
  // All given outlive it.
  BulkService(Loop* loop, node::GroupCaller* caller, Metrics* metrics);
  ~BulkService();

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  // Accepts no more calls, and ends those that are staging.
  void Stop();

 private:
  class Handlers;

  KVD_SERVICE_BULK service_;
  std::unique_ptr<Handlers> handlers_;
  bool stopped_ = false;
};

}  // namespace kvd::service
