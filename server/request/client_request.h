// Rewrites a client's request into the form that groups execute.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/items.h"

namespace kvd::service {

// Also wraps `done`, so that the response fits the request as the client sent it. Only the first
// store that receives a request calls it. INVALID_ARGUMENT names the field that is wrong.
// A `trusted` request may name the store's own keys.
absl::Status RewriteClientRequest(Loop* loop, RequestItem* item,
                                  std::function<void(ResponseItem)>* done, bool trusted);

}  // namespace kvd::service
