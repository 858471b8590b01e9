// Decides which HTTP requests may reach the API. Users' permissions are checked later, by the gate
// of the gRPC services. Pure.
#pragma once

#include <google/protobuf/message.h>

#include "absl/status/statusor.h"
#include "server/auth/peer.h"
#include "server/http/http_message.h"

namespace kvd::console {

// Returns the caller, or PERMISSION_DENIED for a request of another web page, and for one from
// beyond loopback without TLS.
absl::StatusOr<service::Peer> AdmitRequest(const service::HttpRequest& request);

// As AdmitRequest, for paths that accept GET, with which browsers send no Origin.
absl::StatusOr<service::Peer> AdmitKvRequest(const service::HttpRequest& request);

// Whether a read-only console must refuse the request.
bool HasEffect(const google::protobuf::Message& request);

}  // namespace kvd::console
