// What the store tells its other loops, on which groups live and clients' requests arrive.
#include <algorithm>

#include "proto/foundation/runtime/running_loop.h"
#include "server/node/node.h"

namespace kvd::node {

void Node::MakeLanes(const std::vector<service::Forwarder*>& forwarders) {
  Lane::Surroundings surroundings;
  surroundings.host = host_;
  surroundings.groups = groups_;
  surroundings.routing = &routing_;
  surroundings.store_loop = loop_;
  surroundings.identity = {options_.cluster, options_.store, options_.address};
  surroundings.options = options_.dispatcher;
  for (size_t i = 0; i < host_->size(); ++i) {
    lanes_.push_back(std::make_unique<Lane>(i, surroundings, forwarders[i]));
    lanes_.back()->router().on_outdated = [this, alive = std::weak_ptr<bool>(alive_)] {
      if (!IsElsewhere(loop_)) return ReportSoon();
      loop_->Post([this, alive] {
        if (!alive.expired()) ReportSoon();
      });
    };
  }
  for (auto& lane : lanes_) lane->Connect(lanes_);
}

void Node::TakeRouting(const v1::RoutingResponse& routing) {
  KVD_CHECK_LOOP(loop_);
  routing_.Take(routing);
  for (auto& lane : lanes_) {
    if (lane->has_copy()) lane->copy()->Take(routing);
  }
}

void Node::NoteAddress(StoreId store, const std::string& address) {
  if (IsElsewhere(loop_)) {
    loop_->Post([this, alive = std::weak_ptr<bool>(alive_), store, address] {
      if (!alive.expired()) NoteAddress(store, address);
    });
    return;
  }
  routing_.NoteAddress(store, address, /*itself=*/true);
  for (auto& lane : lanes_) {
    if (lane->has_copy()) lane->copy()->NoteAddress(store, address, /*itself=*/true);
  }
}

void Node::TellLanes() {
  KVD_CHECK_LOOP(loop_);
  if (!lanes_[0]->has_copy()) return;
  issued_->Look();
  bool mapped = !routing_.shards().empty();
  for (auto& lane : lanes_) {
    for (const auto& [id, local] : groups_->all()) {
      StoreId leader = host_->LeaderStore(id);
      bool hidden = host_->LoopOf(id) != lane->loop();
      if (hidden && leader && lane->copy()->LeaderOf(id) != leader)
        lane->copy()->NoteLeader(id, leader);
    }
    std::vector<NodeRouter::Served> served;
    for (auto& other : lanes_) {
      if (mapped || other == lane) continue;
      std::vector<NodeRouter::Served> there = other->router().ServedHere();
      served.insert(served.end(), there.begin(), there.end());
    }
    lane->router().SetServedElsewhere(std::move(served));
  }
}

}  // namespace kvd::node
