#include "server/daemon/identity/store_membership.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace kvd::server {

using shardctrler::kControllerGroup;

StoreMembership::StoreMembership(Loop* loop, Worker* worker, StoreFiles* files, FileWriter* writer,
                                 node::Node* node, raft::GrpcTransport* transport)
    : loop_(loop),
      worker_(worker),
      files_(files),
      writer_(writer),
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
  if (files_->identity().marked >= version) return absl::OkStatus();
  if (!writer_->changes_identity()) {
    writer_->ChangeIdentity(
        [version](StoreIdentity& identity) { identity.marked = version; },
        [this, version](bool written) {
          if (!written || stopped_) return;
          spdlog::info("marked for cluster version {}: older releases refuse {} from now on",
                       version, files_->path());
          node_->ReportSoon();
        });
  }
  return absl::UnavailableError("the mark is not durable yet");
}

// A store that restarts before the write is durable learns the identity again, as a store does that
// was down during the change.
void StoreMembership::KeepIdentity(const ClusterIdentity& now) {
  transport_->set_identity(now);
  writer_->ChangeIdentity([now](StoreIdentity& identity) {
    if (identity.identity.version != now.version)
      spdlog::info("the cluster version is now {}", now.version);
    identity.identity = now;
  });
}

void StoreMembership::BeginCluster() {
  if (!node_->routing().shards().empty()) {
    if (writer_->changes_identity()) return;
    return writer_->ChangeIdentity(
        [](StoreIdentity& identity) { identity.state = StoreIdentity::State::kReady; });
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
  writer_->SavePeers(now);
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
  if (!dropped.ok()) {
    dropping_ = false;
    return spdlog::error("{}", std::string(dropped.message()));
  }
  writer_->ChangeIdentity(
      [](StoreIdentity& identity) {
        identity.lost = StoreId();
        identity.rejoins = false;
      },
      [this, lost = files_->identity().lost](bool written) {
        dropping_ = false;
        if (!written) return;
        holds_lost_ = false;
        spdlog::info("store={} has replaced store={}; the old store's remaining files are removed",
                     files_->identity().store.value(), lost.value());
      });
}

}  // namespace kvd::server
