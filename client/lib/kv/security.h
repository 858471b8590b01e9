// From a client's credentials to the security of its channels.
#pragma once

#include "kvd/client.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::client {

// Null without TLS. INVALID_ARGUMENT names the field or the file that is wrong.
absl::StatusOr<Security> SecurityOf(const Credentials& credentials);

// SecurityOf, after the checks of every ConnectAs. INVALID_ARGUMENT if there is no address, or one
// is not HOST:PORT; FAILED_PRECONDITION if the process was forked while gRPC was in use.
absl::StatusOr<Security> PrepareToConnect(const Credentials& credentials,
                                          const std::vector<std::string>& addresses);

}  // namespace kvd::client
