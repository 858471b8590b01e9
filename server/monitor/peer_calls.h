// Calls the Monitor service of other stores, in parallel. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "kvd/v1/monitor.grpc.pb.h"
#include "server/grpc/outgoing_calls.h"
#include "server/node/node.h"

namespace kvd::monitor {

class PeerCalls {
 public:
  template <class Response>
  using Results = std::map<StoreId, absl::StatusOr<Response>>;

  // All arguments outlive it.
  PeerCalls(CqLoop* loop, node::Node* node, client::GrpcNetwork* network)
      : node_(node), calls_(loop, network) {}

  std::set<StoreId> AllStores() const;
  std::set<StoreId> ControllerStores() const;
  StoreId self() const { return node_->options().store; }

  // Calls `method` of each store but this one, and then `done`, within a second.
  template <class Response, class Method, class Request>
  void Call(std::set<StoreId> stores, Method method, const Request& request,
            const std::function<void(Results<Response>)>& done) {
    stores.erase(self());
    if (stores.empty()) return done({});
    auto results = std::make_shared<Results<Response>>();
    for (StoreId store : stores) {
      auto finish = [store, results, done, count = stores.size()](absl::StatusOr<Response> result) {
        results->emplace(store, std::move(result));
        if (results->size() == count) done(std::move(*results));
      };
      calls_.Start(node_->routing().AddressOf(store), method, request, std::chrono::seconds(1),
                   finish);
    }
  }

  // Cancels the calls in flight.
  void Stop() { calls_.Cancel(); }

 private:
  node::Node* const node_;
  service::OutgoingCalls calls_;
};

}  // namespace kvd::monitor
