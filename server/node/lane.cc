#include "server/node/lane.h"

#include <utility>

#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"

namespace kvd::node {

Lane::Lane(size_t number, const Surroundings& surroundings, service::Forwarder* forwarder)
    : loop_(surroundings.host->loop(number)),
      host_(surroundings.host),
      copy_(loop_ == surroundings.store_loop ? nullptr : std::make_unique<client::Routing>()),
      router_(loop_, host_, surroundings.groups, copy_ ? copy_.get() : surroundings.routing,
              surroundings.identity.store, surroundings.identity.address),
      dispatcher_(std::make_unique<service::Dispatcher>(
          loop_, &router_, forwarder, surroundings.identity, surroundings.options)) {
  dispatcher_->set_loop_switch(this);
}

void Lane::Connect(const std::vector<std::unique_ptr<Lane>>& lanes) {
  others_.resize(lanes.size());
  for (size_t i = 0; i < lanes.size(); ++i) {
    if (lanes[i].get() == this) continue;
    others_[i] = {lanes[i].get(), std::make_unique<LoopMail>(loop_, lanes[i]->loop())};
  }
}

void Lane::Carry(GroupId group, service::RequestItem item, service::ItemCallback done) {
  Other& other = others_[host_->IndexOf(group)];
  size_t here = 0;
  while (others_[here].lane != nullptr) ++here;
  other.mail->Send(
      [there = other.lane, here, item = std::move(item), done = std::move(done)]() mutable {
        // The answer goes back the same way.
        auto answer = [mail = there->others_[here].mail.get(),
                       done = std::move(done)](service::ResponseItem out) mutable {
          mail->Send(
              [done = std::move(done), out = std::move(out)]() mutable { done(std::move(out)); });
        };
        if (there->dispatcher_ != nullptr)
          return there->dispatcher_->Execute(std::move(item), std::move(answer));
        answer(service::ErrorItem(absl::UnavailableError("the store is stopping")));
      });
}

bool Lane::Answer(GroupId group, const service::RequestItem& item, service::ResponseItem* out) {
  Lane& there = *others_[host_->IndexOf(group)].lane;
  if (!there.loop_->TryHold()) return false;
  RunsLoop in_its_place(there.loop_);
  bool answered = there.dispatcher_ != nullptr && there.dispatcher_->Answer(group, item, out);
  there.loop_->Release();
  return answered;
}

LaneSet::LaneSet(const NodeContext& node, const std::vector<service::Forwarder*>& forwarders)
    : node_(node) {
  Lane::Surroundings surroundings;
  surroundings.host = node_.host;
  surroundings.groups = node_.groups;
  surroundings.routing = node_.routing;
  surroundings.store_loop = node_.loop;
  surroundings.identity = {node_.options.cluster, node_.options.store, node_.options.address};
  surroundings.options = node_.options.dispatcher;
  for (size_t i = 0; i < node_.host->size(); ++i) {
    lanes_.push_back(std::make_unique<Lane>(i, surroundings, forwarders[i]));
    lanes_.back()->router().on_outdated = [this, alive = node_.lifetime] {
      if (!IsElsewhere(node_.loop)) return node_.report_soon();
      node_.loop->Post(alive.Bind([this] { node_.report_soon(); }));
    };
  }
  for (auto& lane : lanes_) lane->Connect(lanes_);
}

void LaneSet::TakeRouting(const v1::RoutingResponse& routing) {
  KVD_CHECK_LOOP(node_.loop);
  node_.routing->Take(routing);
  for (auto& lane : lanes_) {
    if (lane->has_copy()) lane->copy()->Take(routing);
  }
}

void LaneSet::NoteAddress(StoreId store, const std::string& address) {
  if (IsElsewhere(node_.loop)) {
    node_.loop->Post(node_.lifetime.Bind([this, store, address] { NoteAddress(store, address); }));
    return;
  }
  node_.routing->NoteAddress(store, address, /*itself=*/true);
  for (auto& lane : lanes_) {
    if (lane->has_copy()) lane->copy()->NoteAddress(store, address, /*itself=*/true);
  }
}

void LaneSet::TellLanes() {
  KVD_CHECK_LOOP(node_.loop);
  if (!lanes_[0]->has_copy()) return;
  node_.issued->Look();
  bool mapped = !node_.routing->shards().empty();
  for (auto& lane : lanes_) {
    for (const auto& [id, local] : node_.groups->all()) {
      StoreId leader = node_.host->LeaderStore(id);
      bool hidden = node_.host->LoopOf(id) != lane->loop();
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
