// The limits of requests on locks, queues and collections. Pure.
#pragma once

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::served {

// INVALID_ARGUMENT names field, value and limit. Requires: IsRecipe(item).
absl::Status CheckRecipe(const RequestItem& item);

}  // namespace kvd::served
