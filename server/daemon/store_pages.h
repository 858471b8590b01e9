// The store's HTTP port, with /metrics, /healthz, /readyz, /primary, the web console and the HTTP
// API.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/admission/holdings.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/group_loops.h"
#include "server/grpc/cluster_service.h"
#include "server/http/http_server.h"
#include "server/http/metrics.h"

namespace kvd::server {

class StorePages {
 public:
  // What the pages show. All of it outlives them.
  struct Sources {
    CqLoop* loop;
    const GroupLoops* loops;
    service::Metrics* metrics;
    const service::ClusterService* cluster;
    std::function<bool()> serves;  // whether the store knows leaders of all its groups; thread-safe
    std::function<bool()> caught_up;              // see Store; thread-safe
    std::function<v1::ClusterRole::Kind()> role;  // thread-safe
    std::function<void()> collect;                // sets the metrics of all parts; on the loop
    std::shared_ptr<grpc::Channel> api;           // for the console; null: it is off
    bool read_only;
    const service::Gate* gate;
    std::shared_ptr<admission::Holdings> holdings;
  };

  // Takes the port that the options name, without an answer until it is served; null if they name
  // none. The error names the flag.
  static absl::StatusOr<std::unique_ptr<service::HttpServer>> TakePort(
      const ServerOptions& options, const service::PortSecurity& security);

  // Serves at once; metrics are collected once Begin was called. `port` may be null.
  StorePages(std::unique_ptr<service::HttpServer> port, Sources sources);
  // On the loop: all parts have started.
  void Begin() { begun_ = true; }
  // Closes the port. Before any other part stops. The loop may still have metrics to collect for
  // this object, which must outlive it.
  void Stop() {
    port_.reset();
    begun_ = false;
  }
  // The page /metrics. On any thread but a loop.
  std::string RenderMetrics(const service::HttpPeer& peer);

 private:
  void Collect();
  service::HttpResponse HealthPage() const;

  const Sources sources_;
  std::atomic<bool> begun_ = false;  // and not stopped
  // When the metrics were collected last.
  std::atomic<std::chrono::steady_clock::time_point> collected_at_{
      std::chrono::steady_clock::now()};
  std::unique_ptr<service::HttpServer> port_;  // the first to go: its handlers use the rest
};

}  // namespace kvd::server
