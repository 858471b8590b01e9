// Conversions between the public types of a watch and its messages.
#pragma once

#include "kvd/v1/kv.pb.h"
#include "kvd/watch.h"

namespace kvd::client {

v1::WatchRequest WatchRequestOf(uint64_t cluster_id, const WatchOptions& options);
// DATA_LOSS if a value does not match its checksum.
absl::StatusOr<Changes> ChangesOf(const v1::WatchResponse& response, bool keys_only);

}  // namespace kvd::client
