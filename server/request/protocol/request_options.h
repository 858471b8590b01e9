// Refuses options of a request that have no effect with its other options: a client that sets one
// relies on it. Pure.
#pragma once

#include "absl/status/status.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

// INVALID_ARGUMENT names the field, its value, and what it needs.
absl::Status CheckOptions(const RequestItem& item);
// The same for the service's Scan: refuses options that only a pipeline's scan has.
absl::Status CheckStreamOptions(const v1::ScanRequest& request);

}  // namespace kvd::service
