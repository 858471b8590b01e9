// From a client's credentials to the security of its channels.
#pragma once

#include "kvd/client.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::client {

// Null without TLS. INVALID_ARGUMENT names the field or the file that is wrong.
absl::StatusOr<Security> SecurityOf(const Credentials& credentials);

}  // namespace kvd::client
