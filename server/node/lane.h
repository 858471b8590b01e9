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
#include "server/node/node_context.h"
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

// The lanes of all loops on which groups live. Keeps their copies of the shard map current. Lives
// on the store's loop.
class LaneSet {
 public:
  // `forwarders`: one for each of the hosts' loops.
  LaneSet(const NodeContext& node, const std::vector<service::Forwarder*>& forwarders);

  const std::vector<std::unique_ptr<Lane>>& all() const { return lanes_; }
  service::Dispatcher& first_dispatcher() { return lanes_[0]->dispatcher(); }

  // Updates the store's routing and each copy of it.
  void TakeRouting(const v1::RoutingResponse& routing);
  // The same for the address of one store. Any loop may call it.
  void NoteAddress(StoreId store, const std::string& address);
  // Tells lanes on other loops who leads the groups that they can't see, and, before there is a
  // map, what those serve.
  void TellLanes();

 private:
  const NodeContext& node_;
  std::vector<std::unique_ptr<Lane>> lanes_;
};

}  // namespace kvd::node
