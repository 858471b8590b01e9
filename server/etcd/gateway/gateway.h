// etcd's JSON gateway: an HTTP handler that runs requests as calls of etcd's API on a loop.
#pragma once

#include <functional>
#include <string>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/loop.h"
#include "server/etcd/api/call.h"
#include "server/etcd/gateway/probes.h"
#include "server/http/http_handler.h"
#include "server/http/http_limits.h"

namespace kvd::etcd {

class Gateway final : public service::HttpHandler {
 public:
  static constexpr service::HttpLimits kLimits = {.body_bytes_max = kRequestBytesMax,
                                                  .buffered_bytes_max = 256 << 20,
                                                  .first_request_timeout = std::chrono::seconds(60),
                                                  .next_request_timeout = std::chrono::seconds(300),
                                                  .send_stall_timeout = std::chrono::seconds(60),
                                                  .linger_timeout = std::chrono::seconds(2)};

  // Renders /metrics, on the HTTP server's thread.
  using Metrics = std::function<std::string(const service::HttpPeer&)>;
  // Returns the cluster's role, on that thread.
  using Role = std::function<kvd::v1::ClusterRole::Kind()>;

  // `server` lives on `loop`. Both must outlive the cancellations that are posted to the loop when
  // the HTTP server stops. `has_tls`: the store has a certificate.
  Gateway(Loop* loop, CallServer* server, bool has_tls, Metrics metrics, Role role)
      : loop_(loop),
        server_(server),
        has_tls_(has_tls),
        metrics_(std::move(metrics)),
        role_(std::move(role)) {}

  Result Handle(const service::HttpRequest& request, const Wake& wake) override;
  bool HandlesEarly(const std::string& path, std::string_view body) override;
  service::HttpResponse Reject(const absl::Status& error) override;

 private:
  Result StartCall(Method method, const service::HttpRequest& request, const Wake& wake);
  Result StartProbe(const Probe& probe, const service::HttpPeer& peer, const Wake& wake);

  Loop* const loop_;
  CallServer* const server_;
  const bool has_tls_;
  const Metrics metrics_;
  const Role role_;
};

}  // namespace kvd::etcd
