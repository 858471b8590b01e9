// Validates a request to /kv, and selects its exchange: docs/guides/http.md.
#pragma once

#include <variant>

#include "server/console/kv/exchange.h"

namespace kvd::console {

using KvRoute = std::variant<KvExchangePtr, KvFailure>;

// Requires: IsKvPath(request.path).
KvRoute RouteKvRequest(const service::HttpRequest& request);

}  // namespace kvd::console
