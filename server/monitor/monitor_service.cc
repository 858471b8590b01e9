#include "server/monitor/monitor_service.h"

#include "proto/foundation/encoding/utf8.h"
#include "server/auth/rules.h"
#include "server/controller/quotas/quota_role.h"
#include "server/grpc/replica_status.h"
#include "server/grpc/transport/disconnect.h"
#include "server/monitor/quota_metrics.h"

namespace kvd::monitor {

void MonitorService::Start(grpc::ServerCompletionQueue* queue, service::Gate* gate) {
  service::UnaryServer<decltype(service_)> server{&service_, queue, {&stopped_, gate}};
  KVD_SERVE_MONITOR(server)
  recorder_.Start();
  storage_.Start();
}

void MonitorService::Collect(service::Metrics* metrics) {
  clients_.Collect(metrics);
  if (node_->controller() == nullptr || !node_->controller()->ready()) return;
  clients_.CollectJobs(node_->jobs()->state(), metrics);
  CollectQuotas(node_->quotas()->Reported(), metrics);
}

void MonitorService::GetCaller(const service::Peer& peer, v1::GetCallerRequest* /*request*/,
                               const service::Answer<v1::GetCallerResponse>& respond) const {
  v1::GetCallerResponse response = Describe(peer);
  respond(absl::OkStatus(), &response);
}

void MonitorService::ListReplicas(v1::ListReplicasRequest* request,
                                  const service::Answer<v1::ListReplicasResponse>& respond) {
  std::set<StoreId> stores = request->own() ? std::set<StoreId>() : peers_.AllStores();
  request->set_own(true);
  peers_.Call<v1::ListReplicasResponse>(
      std::move(stores), &v1::Monitor::Stub::AsyncListReplicas, *request,
      [this, respond](auto results) {
        if (stopped_) return respond(absl::UnavailableError("the store is stopping"), nullptr);
        v1::ListReplicasResponse response = AllReplicas(std::move(results));
        respond(absl::OkStatus(), &response);
      });
}

void MonitorService::GetLoad(v1::GetLoadRequest* request,
                             const service::Answer<v1::GetLoadResponse>& respond) {
  recorder_.Read(*request, [respond](v1::GetLoadResponse response) {
    for (double bound : service::Metrics::kLatencyBounds) response.add_latency_bounds(bound);
    respond(absl::OkStatus(), &response);
  });
}

void MonitorService::ListClients(v1::ListClientsRequest* request,
                                 const service::Answer<v1::ListClientsResponse>& respond) {
  std::set<StoreId> stores = request->own() ? std::set<StoreId>() : peers_.AllStores();
  request->set_own(true);
  v1::ListClientsResponse own;
  *own.add_stores() = clients_.List(request->connections());
  peers_.Call<v1::ListClientsResponse>(
      std::move(stores), &v1::Monitor::Stub::AsyncListClients, *request,
      [self = peers_.self(), own = std::move(own), respond](auto results) {
        results.emplace(self, own);
        v1::ListClientsResponse response;
        for (auto& [id, result] : results) {
          auto* store = response.add_stores();
          if (result.ok() && result->stores_size() == 1) {
            store->Swap(result->mutable_stores(0));
          } else {
            store->set_error(result.status().ToString(absl::StatusToStringMode::kWithNoExtraData));
          }
          store->set_store_id(id.value());
        }
        respond(absl::OkStatus(), &response);
      });
}

void MonitorService::Disconnect(const service::Peer& peer, v1::DisconnectRequest* request,
                                const service::Answer<v1::DisconnectResponse>& respond) {
  if (request->user().empty() && request->keyspace().empty() && request->address().empty())
    return respond(absl::InvalidArgumentError("one of user, keyspace and address is required"),
                   nullptr);
  std::set<std::string> addresses = clients_.Select(*request);
  addresses.erase(peer.address);
  size_t closed = service::DisconnectPeers(addresses);
  std::set<StoreId> stores = request->own() ? std::set<StoreId>() : peers_.AllStores();
  request->set_own(true);
  peers_.Call<v1::DisconnectResponse>(
      std::move(stores), &v1::Monitor::Stub::AsyncDisconnect, *request,
      [closed, respond](const auto& results) {
        v1::DisconnectResponse response;
        response.set_connections(closed);
        for (const auto& [id, result] : results) {
          result.ok() ? response.set_connections(response.connections() + result->connections())
                      : response.add_failed_stores(id.value());
        }
        respond(absl::OkStatus(), &response);
      });
}

void MonitorService::Profile(v1::ProfileRequest* request,
                             const service::Answer<v1::ProfileResponse>& respond) const {
  take_profile(*request, [respond](absl::StatusOr<std::string> profile) {
    if (!profile.ok()) return respond(profile.status(), nullptr);
    v1::ProfileResponse response;
    response.set_profile(*std::move(profile));
    respond(absl::OkStatus(), &response);
  });
}

void MonitorService::Stop() {
  stopped_ = true;
  recorder_.Stop();
  storage_.Stop();
  peers_.Stop();
}

v1::GetCallerResponse MonitorService::Describe(const service::Peer& peer) const {
  v1::GetCallerResponse response;
  response.set_user(ToUtf8(peer.name));
  response.set_admin(peer.rights == nullptr || peer.rights->admin());
  response.set_monitor(peer.rights == nullptr || peer.rights->monitors());
  response.set_store_id(node_->options().store.value());
  response.set_address(node_->options().address);
  response.set_now_ms(loop_->WallMillis());
  if (response.admin()) return response;
  for (auto [right, ranges] : {std::pair(acl::Right::kRead, response.mutable_readable()),
                               {acl::Right::kWrite, response.mutable_writable()},
                               {acl::Right::kJob, response.mutable_jobs()}}) {
    for (const KeyRange& range : peer.rights->ranges(right)) {
      v1::KeyRange* granted = ranges->Add();
      granted->set_start(range.start);
      granted->set_end(range.end);
    }
  }
  return response;
}

v1::ListReplicasResponse MonitorService::OwnReplicas() const {
  v1::ListReplicasResponse response;
  auto* store = response.add_stores();
  store->set_store_id(node_->options().store.value());
  service::FillCopies(*node_, store->mutable_copies());
  for (const auto& [group, local] : node_->groups().all()) {
    const raft::Core& core = hosts_->core(group);
    auto* replica = store->add_replicas();
    replica->set_group_id(group.value());
    replica->set_role(service::ReplicaRoleOf(core));
    replica->set_commit_index(core.commit_index().value());
    replica->set_applied_index(core.applied_index().value());
    replica->set_rebuilding(core.NeedsState());
  }
  return response;
}

v1::ListReplicasResponse MonitorService::AllReplicas(
    PeerCalls::Results<v1::ListReplicasResponse> results) const {
  results.emplace(peers_.self(), OwnReplicas());
  v1::ListReplicasResponse response;
  std::map<StoreId, v1::ListReplicasResponse::Store*> failed;
  for (auto& [id, result] : results) {
    auto* store = response.add_stores();
    if (result.ok() && result->stores_size() == 1 && result->stores(0).store_id() == id.value()) {
      store->Swap(result->mutable_stores(0));
    } else {
      store->set_store_id(id.value());
      store->set_error(result.ok()
                           ? "another store has its address"
                           : result.status().ToString(absl::StatusToStringMode::kWithNoExtraData));
      store->set_older_release(absl::IsUnimplemented(result.status()));
      failed[id] = store;
    }
    store->set_address(node_->routing().AddressOf(id));
  }
  if (failed.empty()) return response;
  for (const auto& [group, members] : node_->routing().groups()) {
    for (const client::Routing::Member& member : members) {
      if (failed.contains(member.store))
        failed[member.store]->add_replicas()->set_group_id(group.value());
    }
  }
  return response;
}

}  // namespace kvd::monitor
