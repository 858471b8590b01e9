// Writes that put keys with a lease. Each becomes a write of the key and of its record, under the
// condition that the lease has not ended: so either end up there, or none.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::lease {

// Changes the request, and `done` to make the answer one to the request as it was. Does nothing if
// it names no lease. INVALID_ARGUMENT names the field that is wrong.
absl::Status Attach(RequestItem* item, std::function<void(ResponseItem)>* done);

}  // namespace kvd::lease
