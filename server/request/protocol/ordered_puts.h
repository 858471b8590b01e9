// Rewrites the ordered puts of a client's batch: docs/internals/ordered-keys.md.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/items.h"

namespace kvd::service {

// Replaces each prefix by a placeholder, and wraps `done` so that the response has the created
// keys. All attempts of a write get the same placeholders and primary key.
absl::Status PlaceOrderedPuts(Loop* loop, RequestItem* item,
                              std::function<void(ResponseItem)>* done);

}  // namespace kvd::service
