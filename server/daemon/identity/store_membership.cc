#include "server/daemon/identity/store_membership.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace kvd::server {
namespace {

using shardctrler::kControllerGroup;

void LogIfFailed(const absl::Status& status) {
  if (!status.ok()) spdlog::error("{}", std::string(status.message()));
}

}  // namespace

StoreMembership::StoreMembership(Loop* loop, Worker* worker, StoreFiles* files, node::Node* node,
                                 raft::GrpcTransport* transport)
    : loop_(loop),
      worker_(worker),
      files_(files),
      node_(node),
      transport_(transport),
      holds_lost_(files->directory().HoldsLost()) {
  node_->mark_version = [this](uint32_t version) { return MarkVersion(version); };
  node_->on_identity = [this](const ClusterIdentity& now) { KeepIdentity(now); };
  Remember();
}

// It counts until the controller is heard.
void StoreMembership::Remember() const {
  const std::optional<Peers>& peers = files_->peers();
  if (!peers) return;
  v1::RoutingResponse known;
  for (const auto& [store, at] : peers->addresses) {
    auto* out = known.add_stores();
    out->set_store_id(store.value());
    out->set_address(store == files_->identity().store ? node_->options().address : at);
  }
  auto* controller = known.add_groups();
  controller->set_group_id(kControllerGroup.value());
  for (const Peer& peer : peers->members) {
    if (peer.group != kControllerGroup) continue;
    auto* replica = controller->add_replicas();
    replica->set_replica_id(peer.replica.value());
    replica->set_store_id(peer.store.value());
  }
  node_->Remember(known);
}

absl::Status StoreMembership::NoteStarted() {
  StoreIdentity identity = files_->identity();
  if (identity.state != StoreIdentity::State::kJoining) return absl::OkStatus();
  identity.state = StoreIdentity::State::kReady;
  return files_->Save(identity);
}

void StoreMembership::Watch(const std::vector<GroupView>& groups) {
  if (IsNew()) BeginCluster();
  KeepPeers(groups);
  FinishRejoin();
}

// So that programs that do not serve the version refuse the directory.
absl::Status StoreMembership::MarkVersion(uint32_t version) {
  StoreIdentity identity = files_->identity();
  identity.marked = version;
  absl::Status saved = files_->Save(identity);
  LogIfFailed(saved);
  if (saved.ok()) {
    spdlog::info("marked for cluster version {}: older releases refuse {} from now on", version,
                 files_->path());
  }
  return saved;
}

void StoreMembership::KeepIdentity(const ClusterIdentity& now) {
  StoreIdentity identity = files_->identity();
  if (identity.identity.version != now.version)
    spdlog::info("the cluster version is now {}", now.version);
  identity.identity = now;
  transport_->set_identity(now);
  LogIfFailed(files_->Save(identity));
}

void StoreMembership::BeginCluster() {
  if (!node_->routing().shards().empty()) {
    StoreIdentity identity = files_->identity();
    identity.state = StoreIdentity::State::kReady;
    return LogIfFailed(files_->Save(identity));
  }
  if (beginning_ || node_->controller() == nullptr || !node_->controller()->ready()) return;
  // Done before the process ended last.
  if (node_->controller()->state().ids().cluster) return;
  beginning_ = true;
  node_->Bootstrap([this](const absl::Status& status) {
    beginning_ = false;
    if (status.ok()) spdlog::info("bootstrapped cluster={}", files_->identity().cluster.value());
  });
}

// What the store would need to know if it started anew, or lost its log.
void StoreMembership::KeepPeers(const std::vector<GroupView>& groups) {
  const StoreIdentity& identity = files_->identity();
  Peers now{identity.cluster, identity.store, {}, {}};
  for (const auto& [store, known] : node_->routing().stores()) {
    if (!known.gone && !known.address.empty()) now.addresses[store] = known.address;
  }
  bool has_controller = false;
  for (const GroupView& group : groups) {
    has_controller = has_controller || group.group == kControllerGroup;
    for (const raft::Member& m : group.configuration.Members()) {
      bool votes = group.configuration.IsVoter(m.replica);
      now.members.push_back({group.group, m.replica, m.store, votes});
    }
  }
  auto controller = node_->routing().groups().find(kControllerGroup);
  if (!has_controller && controller != node_->routing().groups().end()) {
    for (const auto& m : controller->second)
      now.members.push_back({kControllerGroup, m.replica, m.store, true});
  }
  LogIfFailed(files_->SavePeers(std::move(now)));
}

// What was set aside of a lost replica may go once others have what was lost: no group counts on
// the lost store any more.
void StoreMembership::FinishRejoin() {
  const StoreIdentity& identity = files_->identity();
  if (dropping_ || !(identity.lost || identity.rejoins || holds_lost_)) return;
  if (!node_->reported() || node_->routing().shards().empty()) return;
  for (const auto& [group, members] : node_->routing().groups()) {
    for (const auto& m : members) {
      if (identity.lost && m.store == identity.lost) return;
    }
  }
  dropping_ = true;
  worker_->Run(MakeJob([this, directory = &files_->directory()] {
    absl::Status dropped = directory->DropLost();
    loop_->Post([this, dropped] {
      if (!stopped_) OnLostDropped(dropped);
    });
  }));
}

void StoreMembership::OnLostDropped(const absl::Status& dropped) {
  dropping_ = false;
  StoreIdentity identity = files_->identity();
  StoreId lost = std::exchange(identity.lost, StoreId());
  identity.rejoins = false;
  absl::Status status = dropped.ok() ? files_->Save(identity) : dropped;
  if (!status.ok()) return LogIfFailed(status);
  holds_lost_ = false;
  spdlog::info("store={} has replaced store={}; the old store's remaining files are removed",
               identity.store.value(), lost.value());
}

}  // namespace kvd::server
