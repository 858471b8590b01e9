#include "server/daemon/store_etcd.h"

#include <atomic>

#include "absl/strings/str_cat.h"
#include "proto/types/etcd_keyspace.h"
#include "server/daemon/config/etcd_options.h"
#include "server/daemon/etcd_ports.h"
#include "server/daemon/served_keyspaces.h"
#include "server/etcd/gateway/gateway.h"
#include "server/etcd/grpc/grpc_services.h"
#include "server/http/http_server.h"
#include "server/http/listening_sockets.h"

namespace kvd::server {
namespace {

etcd::KeyspacePort PortOf(node::Lane* lane) {
  return {[lane](RequestItem item, service::ItemCallback done) {
            lane->dispatcher().ExecuteEtcd(std::move(item), std::move(done));
          },
          [lane](const std::string& prefix) { return lane->router().Find(prefix).leader; }};
}

// The store's own loop has no dispatcher if there are others: its requests go by the first one's.
etcd::KeyspacePort PortBy(node::Node* node, Loop* home, const bool* stopped) {
  node::Lane* lane = &node->lane(0);
  if (lane->loop() == home) return PortOf(lane);
  auto execute = [lane, home, stopped](RequestItem item, service::ItemCallback done) {
    auto answer = [home, done = std::move(done)](ResponseItem out) {
      home->Post([done, out = std::move(out)]() mutable { done(std::move(out)); });
    };
    lane->loop()->Post([lane, stopped, item = std::move(item), answer]() mutable {
      if (!*stopped) lane->dispatcher().ExecuteEtcd(std::move(item), answer);
    });
  };
  return {execute,
          [node](const std::string& prefix) { return node->router().Find(prefix).leader; }};
}

}  // namespace

// The API of all keyspaces on one loop.
struct EtcdLane {
  struct Shared {
    etcd::KeyspaceDirectory* directory;
    const service::ConnectionKeyspaces* connections;
    etcd::ApiOptions options;
    service::Metrics* metrics;
  };

  // `gate` may be null. With `store`, the lane also has the services about the cluster.
  EtcdLane(CqLoop* loop, const etcd::KeyspacePort& port, service::Gate* gate,
           etcd::StorePort* store, const Shared& shared)
      : guard(gate != nullptr ? std::make_unique<GateGuard>(gate) : nullptr),
        router(loop, &service::LoopRequests::Of(loop), shared.directory, guard.get(),
               [=, this](etcd::KeyspaceView* view) {
                 auto api =
                     std::make_unique<etcd::Api>(loop, port, view, guard.get(), shared.options);
                 if (store == nullptr) return api;
                 etcd::ServeCluster(api.get(), store);
                 etcd::ServeAuth(api.get(), store);
                 return api;
               }),
        calls{&router, shared.connections, nullptr, gate,
              [metrics = shared.metrics](bool reads, int code, Duration took) {
                metrics->Observe(reads ? RequestItem::kEtcdRead : RequestItem::kEtcdWrite, code,
                                 std::chrono::duration<double>(took).count());
              }} {}

  const std::unique_ptr<GateGuard> guard;
  etcd::KeyspaceRouter router;
  etcd::GrpcServices::Lane calls;
};

struct StoreEtcd::Parts {
  Parts(const EtcdOptions& options, const StoreServices::Sources& s, StoreServices* services,
        GrpcPort* port)
      : loops(s.loops),
        store(s, services),
        shared{&directory,
               port->keyspaces(),
               {options.txn_operations_max, options.request_bytes_max,
                milliseconds(options.progress_ms)},
               s.metrics},
        own(s.loop, PortBy(s.node, s.loop, &stopped), services->own_gate(), &store, shared) {
    directory.views[kDefaultKeyspace] = ServedKeyspaces::MakeView(*s.node, KeyspaceSpec());
    grpc = std::make_unique<etcd::GrpcServices>(own.router.default_api());
    std::vector<etcd::KeyspaceRouter*> routers = {&own.router};
    for (size_t i = 0; i < loops->size(); ++i) {
      lanes.push_back(std::make_unique<EtcdLane>(loops->at(i).loop(), PortOf(&s.node->lane(i)),
                                                 services->gate_of(i), nullptr, shared));
      routers.push_back(&lanes.back()->router);
    }
    keyspaces = std::make_unique<ServedKeyspaces>(ServedKeyspaces::Environment{
        s.node, &store, &directory, routers, port->etcd_listener(), *ParseHostPort(options.listen),
        AutoCompactionOf(options).value_or(etcd::AutoCompaction())});
  }

  const GroupLoops* const loops;
  std::atomic<bool> started = false;
  bool stopped = false;
  etcd::KeyspaceDirectory directory;
  OwnStore store;
  const EtcdLane::Shared shared;
  EtcdLane own;  // has all methods
  std::unique_ptr<etcd::GrpcServices> grpc;
  std::vector<std::unique_ptr<EtcdLane>> lanes;
  std::unique_ptr<ServedKeyspaces> keyspaces;
  // Separate from the server of /metrics and /healthz, so that a large request cannot delay them.
  std::unique_ptr<service::HttpServer> gateway;
};

StoreEtcd::StoreEtcd(const ServerOptions& options, const StoreServices::Sources& sources,
                     StoreServices* services, GrpcPort* port)
    : parts_(std::make_unique<Parts>(options.etcd, sources, services, port)) {}

StoreEtcd::~StoreEtcd() = default;

grpc::Service* StoreEtcd::service() { return parts_->grpc->service(); }

absl::Status StoreEtcd::OpenGateway(GrpcPort* port, const service::PortSecurity& security,
                                    std::function<std::string(const service::HttpPeer&)> metrics,
                                    std::function<v1::ClusterRole::Kind()> role) {
  etcd::KeyspaceRouter& router = parts_->own.router;
  auto started = service::HttpServer::Start("etcd-gateway", security, etcd::Gateway::kLimits);
  if (!started.ok()) {
    return absl::UnavailableError(
        absl::StrCat("cannot start the JSON gateway: ", started.status().message()));
  }
  parts_->gateway = *std::move(started);
  parts_->gateway->Serve(std::make_unique<etcd::Gateway>(
      router.loop(), &router, security.tls != nullptr, std::move(metrics), std::move(role)));
  port->etcd_listener()->set_http([&p = *parts_](int fd, const std::string& keyspace) {
    // The port serves before the store has started; a call must not run until then.
    p.started ? p.gateway->Take(fd, keyspace) : service::TurnAway(fd);
  });
  return absl::OkStatus();
}

void StoreEtcd::CloseGateway() { parts_->gateway->Stop(); }

void StoreEtcd::Start(grpc::ServerCompletionQueue* queue) {
  Parts& p = *parts_;
  auto of_keys = [&p](etcd::Method method) {
    return p.lanes[0]->router.default_api().Serves(method);
  };
  for (size_t i = 0; i < p.lanes.size(); ++i) {
    p.lanes[i]->calls.queue = p.loops->at(i).queue();
    p.grpc->Accept(&p.lanes[i]->calls, of_keys);
  }
  p.own.calls.queue = queue;
  p.grpc->Accept(&p.own.calls, std::not_fn(of_keys));
  p.keyspaces->Start();
  p.started = true;
}

void StoreEtcd::Stop() {
  parts_->stopped = true;
  parts_->keyspaces->Stop();
}

void StoreEtcd::FillReport(internal::v1::ReportRequest* report) const {
  parts_->keyspaces->FillReport(report->mutable_keyspaces());
}

void StoreEtcd::Collect(service::Metrics* metrics) { parts_->keyspaces->Collect(metrics); }

}  // namespace kvd::server
