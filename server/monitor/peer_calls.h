// Calls the Monitor service of other stores, in parallel. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "kvd/v1/monitor.grpc.pb.h"
#include "proto/network/grpc/grpc_network.h"
#include "server/node/node.h"

namespace kvd::monitor {

class PeerCalls {
 public:
  template <class Response>
  using Results = std::map<StoreId, absl::StatusOr<Response>>;

  // All arguments outlive it.
  PeerCalls(CqLoop* loop, node::Node* node, client::GrpcNetwork* network)
      : loop_(loop), node_(node), network_(network) {}

  std::set<StoreId> AllStores() const;
  std::set<StoreId> ControllerStores() const;
  StoreId self() const { return node_->options().store; }

  // Calls `method` of each store but this one, and then `done`, within a second.
  template <class Response, class Method, class Request>
  void Call(std::set<StoreId> stores, Method method, const Request& request,
            const std::function<void(Results<Response>)>& done) {
    struct State {
      grpc::ClientContext context;
      Response response;
      grpc::Status status;
    };
    stores.erase(self());
    if (stores.empty()) return done({});
    auto results = std::make_shared<Results<Response>>();
    for (StoreId store : stores) {
      auto call = std::make_shared<State>();
      call->context.set_deadline(std::chrono::steady_clock::now() + std::chrono::seconds(1));
      in_flight_.insert(&call->context);
      auto finish = [this, call, store, results, done, count = stores.size()](bool) {
        in_flight_.erase(&call->context);
        if (call->status.ok()) {
          results->emplace(store, std::move(call->response));
        } else {
          results->emplace(store, client::FromGrpc(call->status));
        }
        if (results->size() == count) done(std::move(*results));
      };
      v1::Monitor::Stub stub(network_->ChannelTo(node_->routing().AddressOf(store)));
      (stub.*method)(&call->context, request, loop_->queue())
          ->Finish(&call->response, &call->status, CqOnce::Make(finish));
    }
  }

  // Cancels the calls in flight.
  void Stop();

 private:
  CqLoop* const loop_;
  node::Node* const node_;
  client::GrpcNetwork* const network_;
  std::set<grpc::ClientContext*> in_flight_;
};

}  // namespace kvd::monitor
