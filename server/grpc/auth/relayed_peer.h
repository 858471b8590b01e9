// Passes the identity of an HTTP client through an in-process gRPC call. The metadata is trusted
// only with a secret that never leaves the process. Thread-safe.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/server_context.h>

#include <optional>

#include "server/auth/peer.h"

namespace kvd::service {

// Requires: the call uses an in-process channel.
void RelayPeer(const Peer& peer, grpc::ClientContext* context);
// Nothing for any other call.
std::optional<Peer> RelayedPeer(const grpc::ServerContext& context);

}  // namespace kvd::service
