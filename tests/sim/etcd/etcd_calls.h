// Calls of etcd's API at a simulated store, without a transport. The API ends with the store's
// process; a call that it had is never answered.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "proto/types/etcd_keyspace.h"
#include "server/etcd/api/api.h"
#include "server/etcd/api/methods.h"
#include "tests/sim/harness/node_store.h"

namespace kvd::sim {

struct SimEtcd {
  SimEtcd(node::Lane* lane, const KeyspaceSpec& spec)
      : api(lane->loop(),
            {[lane](RequestItem item, service::ItemCallback done) {
               lane->dispatcher().ExecuteEtcd(std::move(item), std::move(done));
             },
             [lane](const std::string& prefix) { return lane->router().Find(prefix).leader; }},
            &view, nullptr, {.progress_interval = milliseconds(700)}) {
    view.spec = spec;
    view.prefix = EtcdPrefixOf(spec.name);
  }

  // Runs `f` on the API's loop. Requires: the store runs.
  static void Post(NodeStore& store, const KeyspaceSpec& spec,
                   std::function<void(const std::shared_ptr<SimEtcd>&)> f) {
    node::Lane* lane = &store.node().lane(0);
    NodeProcess* process = &store.process();
    using ById = std::map<uint64_t, std::shared_ptr<SimEtcd>>;
    if (process->guest == nullptr) process->guest = std::make_shared<ById>();
    std::shared_ptr<SimEtcd>& etcd = (*std::static_pointer_cast<ById>(process->guest))[spec.id];
    if (etcd == nullptr) etcd = std::make_shared<SimEtcd>(lane, spec);
    lane->loop()->Post([&etcd, f = std::move(f)] { f(etcd); });
  }

  std::shared_ptr<etcd::Call> Begin(const std::string& name, const etcd::Message& request,
                                    std::shared_ptr<etcd::Reply> reply) {
    auto method = std::find_if(etcd::Methods().begin(), etcd::Methods().end(),
                               [&name](etcd::Method m) { return m->name() == name; });
    std::shared_ptr<etcd::Call> call = api.Begin(*method, {}, std::move(reply));
    Send(call.get(), request);
    return call;
  }

  static void Send(etcd::Call* call, const etcd::Message& request) {
    etcd::MessagePtr copy(request.New());
    copy->CopyFrom(request);
    call->Receive(std::move(copy));
  }

  etcd::KeyspaceView view;
  etcd::Api api;
};

// Passes each response to a function. Errors are dropped.
template <class Response>
class SimReply : public etcd::Reply {
 public:
  explicit SimReply(std::function<void(const Response&)> take) : take_(std::move(take)) {}

  void Send(const etcd::Message& response) override {
    if (!ended) take_(static_cast<const Response&>(response));
  }
  void Finish(const absl::Status&) override { ended = true; }
  size_t unsent_bytes() const override { return stalled ? 1 << 30 : 0; }

  bool stalled = false;  // the client reads nothing
  bool ended = false;

 private:
  const std::function<void(const Response&)> take_;
};

}  // namespace kvd::sim
