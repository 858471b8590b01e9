#include "server/daemon/store_services.h"

#include <spdlog/spdlog.h>

#include <map>
#include <string>

#include "absl/strings/str_join.h"
#include "proto/foundation/version/version.h"
#include "server/grpc/auth/delete_all_guard.h"
#include "server/grpc/transport/unary.h"

namespace kvd::server {
namespace {

void LogRecovered(const v1::RecoverGroupRequest& request, const v1::GroupStatus& group) {
  spdlog::warn(
      "group={} was recovered by an operator from replica={} alone, term={}: stores {} are "
      "permanently lost, and the entries that they acknowledged after index={} are discarded",
      request.group_id(), request.replica_id(), group.term(),
      absl::StrJoin(request.gone_stores(), ","), request.last_index());
}

using Queues = std::vector<admission::RequestQueue*>;

// Each loop divides its own buffers, so a holder is listed with the loop on which it uses most.
std::map<std::string, Holding> BufferHoldings(const Queues& queues, size_t buffer_bytes) {
  std::map<std::string, Holding> held;
  for (const admission::RequestQueue* queue : queues) {
    size_t used = 0;
    for (const auto& [name, owner] : queue->table().owners()) used += owner->buffered_bytes;
    for (const auto& [name, owner] : queue->table().owners()) {
      const size_t own = owner->buffered_bytes;
      if (own == 0 || owner->kind == admission::OwnerKind::kForwarded || owner->connections.empty())
        continue;
      const std::string& holder = owner->connections.begin()->second->holder;
      if (own <= held[holder].count) continue;
      held[holder] = {holder, "buffer-bytes", own,
                      ShareOf(buffer_bytes / queues.size(), used - own)};
    }
  }
  return held;
}

std::vector<Holding> AllHoldings(const Queues& queues, size_t buffer_bytes, node::Node* node) {
  std::vector<Holding> all = node->ListHoldings();
  all.append_range(queues.front()->holdings().List());
  for (auto& [holder, one] : BufferHoldings(queues, buffer_bytes)) all.push_back(std::move(one));
  return all;
}

auto HoldingsOf(const StoreServices::Sources& sources) {
  return std::bind_front(AllHoldings, sources.requests, sources.buffer_bytes, sources.node);
}

service::ClusterService::Options ClusterOptionsOf(const StoreServices::Sources& sources) {
  service::ClusterService::Options options;
  options.version = kProgramVersion;
  options.commit = kProgramCommit;
  options.data_bytes = [disk = sources.disk] { return disk->data_bytes(); };
  options.log_bytes = [disk = sources.disk] { return disk->log_bytes(); };
  options.verifier = sources.verifier;
  options.rebuilder = sources.rebuilder;
  options.fill_disk = [disk = sources.disk](v1::StatusResponse* out) { disk->Fill(out); };
  options.on_recovered = LogRecovered;
  options.security = [security = sources.security, targets = sources.targets] {
    health::StoreView::Security view = security->View();
    view.credentials_problem = std::string(targets->RenewalError().message());
    return view;
  };
  options.stalls = [stalls = sources.stalls, loop = sources.loop] {
    return stalls->Recent(loop->Now());
  };
  options.holdings = HoldingsOf(sources);
  options.strict = sources.directory->identity().strict;
  return options;
}

monitor::LoadSampler LoadSamplerOf(const StoreServices::Sources& sources) {
  return {sources.loop, sources.node->options().store, &sources.node->groups(), sources.metrics,
          [disk = sources.disk] { return disk->data_bytes() + disk->log_bytes(); }};
}

}  // namespace

StoreServices::StoreServices(const Sources& s)
    : loops_(s.loops),
      policy_(s.security->policy()),
      gate_(s.loop, policy_, &s.node->dispatcher(), &s.node->caller()),
      access_(
          s.loop, &s.node->caller(), policy_, &s.node->identity(),
          [node = s.node] { return node->token_lifetime(); }, s.connections),
      cluster_(s.loop, s.hosts, s.node, s.network->requests(), ClusterOptionsOf(s)),
      controller_(&s.node->caller()),
      bulk_(s.loop, &s.node->caller(), s.metrics),
      backups_(s.node),
      jobs_(s.loop, s.node, s.jobs),
      profiler_(s.loop),
      monitor_(s.loop, s.hosts, s.node, s.network->requests(), LoadSamplerOf(s), s.requests,
               policy_.rules, HoldingsOf(s)),
      stores_(s.node),
      raft_(s.network->transport_loop(), s.network->transport(), s.hosts,
            [node = s.node](StoreId store, const std::string& address) {
              node->NoteAddress(store, address);
            }),
      health_({KVD_PUBLIC_SERVICES}),
      reflection_({KVD_PUBLIC_SERVICES "grpc.health.v1.Health",
                   "grpc.reflection.v1alpha.ServerReflection"}) {
  for (size_t i = 0; i < loops_->size(); ++i) {
    kv_.push_back(std::make_unique<service::KvService>(service::KvService::Surroundings{
        loops_->at(i).loop(), &s.node->lane(i).dispatcher(), s.metrics, &kv_methods_}));
    gates_.push_back(std::make_unique<service::Gate>(loops_->at(i).loop(), policy_,
                                                     &s.node->lane(i).dispatcher(), nullptr));
    kv_.back()->set_delete_all_guard(std::bind_front(service::GuardDeleteAll, s.loop, s.node));
    kv_.back()->set_round_trips([hosts = s.hosts, i] { return hosts->host(i)->RoundTrips(); });
  }
  monitor_.take_profile = std::bind_front(&Profiler::Take, &profiler_);
  raft_.set_caller_check([this, connections = s.connections](const grpc::ServerContext& context) {
    absl::Status allowed = gates_[0]->CheckStore(context, "RaftTransport");
    if (allowed.ok()) allowed = connections->Claim(gates_[0]->Identify(context).address, "");
    return service::ToGrpc(allowed);
  });
}

std::vector<grpc::Service*> StoreServices::all() {
  return {&kv_methods_,      jobs_.service(),   cluster_.service(), controller_.service(),
          stores_.service(), raft_.service(),   health_.service(),  reflection_.service(),
          access_.service(), bulk_.service(),   monitor_.service(), backups_.schedules(),
          backups_.tasks(),  backups_.standby()};
}

void StoreServices::Start(grpc::ServerCompletionQueue* queue) {
  controller_.Start(queue, &gate_);
  bulk_.Start(queue, &gate_);
  backups_.Start(queue, &gate_);
  jobs_.Start(queue, &gate_);
  monitor_.Start(queue, &gate_);
  stores_.Start(queue, &gate_);
  access_.Start(queue, &gate_);
  for (size_t i = 0; i < kv_.size(); ++i) kv_[i]->Start(loops_->at(i).queue(), gate_of(i));
  cluster_.Start(queue, &gate_);
  raft_.Start(loops_->at(0).queue());
  health_.Start(queue);
  reflection_.Start(queue);
}

void StoreServices::Stop() {
  for (auto& kv : kv_) kv->Stop();
  access_.Stop();
  cluster_.Stop();
  controller_.Stop();
  bulk_.Stop();
  backups_.Stop();
  jobs_.Stop();
  monitor_.Stop();
  profiler_.Stop();
  stores_.Stop();
  raft_.Stop();
  health_.Stop();
  reflection_.Stop();
}

}  // namespace kvd::server
