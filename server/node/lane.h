// The way of clients' requests on one of the store's loops: a dispatcher, and what it knows of the
// shard map. Groups live on one loop each. A request that arrives on another one is carried there,
// with all others of the turn, as it would be to another store.
//
// Lives on its loop; the store's loop changes it while that one stands still.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "server/cluster/routing/loop_mail.h"
#include "server/cluster/routing/routing.h"
#include "server/node/node_router.h"
#include "server/request/dispatcher.h"

namespace kvd::node {

class Lane : public service::LoopSwitch {
 public:
  struct Surroundings {
    raft::HostSet* host = nullptr;
    Groups* groups = nullptr;
    // What the store knows of the map. A lane on another loop has a copy.
    client::Routing* routing = nullptr;
    const Loop* store_loop = nullptr;
    service::Identity identity;
    service::DispatcherOptions options;
  };

  // Of the host with this number. All given outlive it.
  Lane(size_t number, const Surroundings& surroundings, service::Forwarder* forwarder);

  Loop* loop() const { return loop_; }
  service::Dispatcher& dispatcher() { return *dispatcher_; }
  NodeRouter& router() { return router_; }
  // Whether it has a copy of the shard map, which has to be told what the store hears.
  bool has_copy() const { return copy_ != nullptr; }
  client::Routing* copy() { return copy_.get(); }

  // Once all lanes are there, itself among them.
  void Connect(const std::vector<std::unique_ptr<Lane>>& lanes);
  // Requests that are held are refused, and nothing is dispatched from then on.
  void Stop() { dispatcher_.reset(); }

  // service::LoopSwitch
  void Carry(GroupId group, service::RequestItem item, service::ItemCallback done) override;
  bool Answer(GroupId group, const service::RequestItem& item, service::ResponseItem* out) override;

 private:
  struct Other {
    Lane* lane = nullptr;
    std::unique_ptr<LoopMail> mail;
  };

  Loop* const loop_;
  raft::HostSet* const host_;
  const std::unique_ptr<client::Routing> copy_;  // null on the store's loop
  NodeRouter router_;
  std::unique_ptr<service::Dispatcher> dispatcher_;
  std::vector<Other> others_;  // by number; none for itself
};

}  // namespace kvd::node
