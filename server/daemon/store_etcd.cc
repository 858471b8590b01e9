#include "server/daemon/store_etcd.h"

#include <atomic>

#include "absl/strings/str_cat.h"
#include "proto/types/etcd_keyspace.h"
#include "server/daemon/config/etcd_options.h"
#include "server/daemon/etcd_ports.h"
#include "server/etcd/admin/keyspace_duty.h"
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
          [lane] { return lane->router().Find(kEtcdPrefix).leader; }};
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
  return {execute, [node] { return node->router().Find(kEtcdPrefix).leader; }};
}

}  // namespace

// The API on one loop.
struct EtcdLane {
  // `gate` may be null.
  EtcdLane(Loop* loop, etcd::KeyspacePort port, etcd::KeyspaceView* view, service::Gate* gate,
           const ServerOptions& options, service::Metrics* metrics)
      : guard(gate),
        api(loop, std::move(port), view, gate != nullptr ? &guard : nullptr,
            {options.etcd.txn_operations_max, options.etcd.request_bytes_max,
             milliseconds(options.etcd.progress_ms)}),
        calls{&api, nullptr, gate, [metrics](bool reads, int code, Duration took) {
                metrics->Observe(reads ? RequestItem::kEtcdRead : RequestItem::kEtcdWrite, code,
                                 std::chrono::duration<double>(took).count());
              }} {}

  GateGuard guard;
  etcd::Api api;
  etcd::GrpcServices::Lane calls;
};

struct StoreEtcd::Parts {
  Parts(const ServerOptions& options, const StoreServices::Sources& s, StoreServices* services)
      : loops(s.loops),
        view{s.node->options().cluster, s.node->options().store},
        store(s, services),
        own(s.loop, PortBy(s.node, s.loop, &stopped), &view, services->own_gate(), options,
            s.metrics),
        duty(&own.api.client(), &store, *AutoCompactionOf(options.etcd)) {
    etcd::ServeCluster(&own.api, &store);
    etcd::ServeAuth(&own.api, &store);
    grpc = std::make_unique<etcd::GrpcServices>(own.api);
    for (size_t i = 0; i < loops->size(); ++i) {
      lanes.push_back(std::make_unique<EtcdLane>(loops->at(i).loop(), PortOf(&s.node->lane(i)),
                                                 &view, services->gate_of(i), options, s.metrics));
    }
  }

  const GroupLoops* const loops;
  std::atomic<bool> started = false;
  bool stopped = false;
  etcd::KeyspaceView view;
  OwnStore store;
  EtcdLane own;  // has all methods
  etcd::KeyspaceDuty duty;
  std::unique_ptr<etcd::GrpcServices> grpc;
  std::vector<std::unique_ptr<EtcdLane>> lanes;
  // Separate from the server of /metrics and /healthz, so that a large request cannot delay them.
  std::unique_ptr<service::HttpServer> gateway;
};

StoreEtcd::StoreEtcd(const ServerOptions& options, const StoreServices::Sources& sources,
                     StoreServices* services)
    : parts_(std::make_unique<Parts>(options, sources, services)) {}

StoreEtcd::~StoreEtcd() = default;

grpc::Service* StoreEtcd::service() { return parts_->grpc->service(); }

absl::Status StoreEtcd::OpenGateway(GrpcPort* port, const service::PortSecurity& security,
                                    std::function<std::string()> metrics) {
  etcd::Api& api = parts_->own.api;
  auto started = service::HttpServer::Start("etcd-gateway", security, etcd::Gateway::kLimits);
  if (!started.ok()) {
    return absl::UnavailableError(
        absl::StrCat("cannot start the JSON gateway: ", started.status().message()));
  }
  parts_->gateway = *std::move(started);
  parts_->gateway->Serve(std::make_unique<etcd::Gateway>(
      api.client().loop(), &api, security.tls != nullptr, std::move(metrics)));
  port->set_etcd_http([&p = *parts_](int fd) {
    // The port serves before the store has started; a call must not run until then.
    p.started ? p.gateway->Take(fd) : service::TurnAway(fd);
  });
  return absl::OkStatus();
}

void StoreEtcd::CloseGateway() { parts_->gateway->Stop(); }

void StoreEtcd::Start(grpc::ServerCompletionQueue* queue) {
  Parts& p = *parts_;
  auto of_keys = [&p](etcd::Method method) { return p.lanes[0]->api.Serves(method); };
  for (size_t i = 0; i < p.lanes.size(); ++i) {
    p.lanes[i]->calls.queue = p.loops->at(i).queue();
    p.grpc->Accept(&p.lanes[i]->calls, of_keys);
  }
  p.own.calls.queue = queue;
  p.grpc->Accept(&p.own.calls, std::not_fn(of_keys));
  p.duty.Start();
  p.started = true;
}

void StoreEtcd::Stop() {
  parts_->stopped = true;
  parts_->duty.Stop();
  parts_->own.api.Stop();
  for (auto& lane : parts_->lanes) lane->api.Stop();
}

}  // namespace kvd::server
