#include "server/daemon/store_network.h"

#include <spdlog/spdlog.h>

#include "proto/foundation/runtime/random_id.h"

namespace kvd::server {
namespace {

raft::GrpcTransportOptions TransportOptionsOf(const StoreIdentity& identity,
                                              const std::string& address,
                                              const raft::RocksLogStore* log,
                                              const Security& security) {
  raft::GrpcTransportOptions options{identity.cluster, identity.store, address, identity.identity};
  options.security = security;
  options.life = RandomId();
  options.count_at_start = log->LogCount();
  options.log_count = [log] { return log->LogCount(); };
  return options;
}

}  // namespace

StoreNetwork::StoreNetwork(CqLoop* loop, const std::vector<CqLoop*>& group_loops,
                           const StoreIdentity& identity, const std::string& address,
                           const raft::RocksLogStore* log, const Security& security)
    : options_(TransportOptionsOf(identity, address, log, security)),
      transport_loop_(group_loops[0]),
      requests_(loop, /*sealed=*/true, security),
      transport_(transport_loop_, options_,
                 [this](StoreId store) { return node_->routing().AddressOf(store); }),
      caller_(loop, &requests_) {
  for (CqLoop* group_loop : group_loops) {
    Way& way = ways_.emplace_back();
    if (group_loop != loop)
      way.own = std::make_unique<client::GrpcNetwork>(group_loop, /*sealed=*/true, security);
    way.steps = std::make_unique<client::GrpcNetwork>(group_loop, /*sealed=*/true, security);
    way.forwarder = std::make_unique<service::PipelineForwarder>(
        way.own ? way.own.get() : &requests_, way.steps.get());
  }
  transport_.set_on_reached([](StoreId store, const std::string& at, const std::string& why_not) {
    if (why_not.empty())
      return spdlog::info("reached store={} address={} again", store.value(), at);
    spdlog::warn("cannot reach store={} address={}: {}", store.value(), at, why_not);
  });
}

void StoreNetwork::Connect(node::Node* node, raft::TransportHandler* handler) {
  node_ = node;
  transport_.set_handler(handler);
  transport_.set_is_removed([node](StoreId store) { return node->IsGone(store); });
  transport_.set_copies(node->copies());
  // The timestamp is only a hint, and too costly to collect from all groups for each batch.
  auto highest = [node, loop = transport_loop_, value = Timestamp(), until = kLongAgo]() mutable {
    if (MonotonicTime now = loop->Now(); now >= until) {
      value = node->issued()->Highest();
      until = now + milliseconds(20);
    }
    return value.value();
  };
  transport_.set_issued(highest,
                        [node](uint64_t issued) { node->issued()->Hear(Timestamp(issued)); });
}

std::vector<service::Forwarder*> StoreNetwork::forwarders() const {
  std::vector<service::Forwarder*> forwarders;
  forwarders.reserve(ways_.size());
  for (const Way& way : ways_) forwarders.push_back(way.forwarder.get());
  return forwarders;
}

void StoreNetwork::Stop() {
  transport_.Stop();
  requests_.Stop();
  for (Way& way : ways_) {
    if (way.own != nullptr) way.own->Stop();
    way.steps->Stop();
  }
  caller_.Stop();
}

void StoreNetwork::Collect(service::Metrics* metrics) const {
  metrics->SetTotal("kvd_raft_messages_damaged_total",
                    "Message batches and snapshot chunk headers corrupted in transit",
                    static_cast<double>(transport_.damaged()));
}

}  // namespace kvd::server
