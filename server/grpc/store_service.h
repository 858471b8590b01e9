// The internal Stores service, and the client's side of it: how stores ask each other for what
// controller and groups need.
#pragma once

#include "kvd/internal/v1/store.grpc.pb.h"
#include "server/grpc/outgoing_calls.h"
#include "server/grpc/transport/unary.h"
#include "server/node/node.h"

namespace kvd::service {

class GrpcStoreCaller : public node::StoreCaller {
 public:
  // Both outlive it.
  GrpcStoreCaller(CqLoop* loop, client::GrpcNetwork* network)
      : loop_(loop), network_(network), calls_(loop, network) {}

  void Call(const std::string& address, internal::v1::StoreRequest request, Duration timeout,
            node::StoreDone done) override;
  // Ends all calls; they fail.
  void Stop();

 private:
  CqLoop* const loop_;
  client::GrpcNetwork* const network_;
  bool stopped_ = false;
  OutgoingCalls calls_;
};

class StoreService {
 public:
  explicit StoreService(node::Node* node) : node_(node) {}

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  void Stop() { stopped_ = true; }

 private:
  void Call(internal::v1::StoreRequest* request, Answer<internal::v1::StoreResponse> answer);

  node::Node* const node_;
  KVD_SERVICE_STORES service_;
  bool stopped_ = false;
};

}  // namespace kvd::service
