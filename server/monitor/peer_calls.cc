#include "server/monitor/peer_calls.h"

namespace kvd::monitor {

std::set<StoreId> PeerCalls::AllStores() const {
  std::set<StoreId> stores;
  for (const auto& [id, store] : node_->routing().stores()) {
    if (!store.gone && !store.address.empty()) stores.insert(id);
  }
  return stores;
}

std::set<StoreId> PeerCalls::ControllerStores() const {
  std::set<StoreId> stores;
  auto group = node_->routing().groups().find(shardctrler::kControllerGroup);
  if (group == node_->routing().groups().end()) return stores;
  for (const client::Routing::Member& member : group->second) {
    if (!node_->routing().AddressOf(member.store).empty()) stores.insert(member.store);
  }
  return stores;
}

}  // namespace kvd::monitor
