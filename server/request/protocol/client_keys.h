// Keeps clients out of the keys that stores keep for themselves (proto/types/own_keys.h). Pure.
#pragma once

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::service {

// Ends the request's ranges where clients' keys end. INVALID_ARGUMENT if it names a key beyond.
absl::Status KeepToClientsKeys(RequestItem* item);

}  // namespace kvd::service
