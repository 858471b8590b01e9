// etcd's probes: /health, /livez and /readyz. For the gateway's thread.
#pragma once

#include <memory>
#include <optional>

#include "kvd/v1/common.pb.h"
#include "proto/foundation/runtime/loop.h"
#include "server/http/http_handler.h"

namespace kvd::etcd {

struct Probe {
  static constexpr std::chrono::seconds kTimeout{2};

  bool needs_quorum = true;
  service::HttpResponse passed;
  service::HttpResponse failed;
};

// Nothing for other paths.
std::optional<Probe> ProbeOf(const service::HttpRequest& request, kvd::v1::ClusterRole::Kind role);

// Passes if `loop` runs. etcd reads its local replica instead, but a store may have none.
std::unique_ptr<service::HttpTask> MakeLivenessTask(Loop* loop, Probe probe,
                                                    const service::HttpHandler::Wake& wake);

}  // namespace kvd::etcd
