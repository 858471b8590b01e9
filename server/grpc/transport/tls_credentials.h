// The server's side of TLS in gRPC.
#pragma once

#include <grpcpp/security/server_credentials.h>

#include <memory>

#include "proto/foundation/tls/tls_files.h"

namespace kvd::server {

// Returns the credentials for the connections of one slot (connection_slot.h), without TLS if
// `files` is null. Each handshake uses the files that are current then. A client's certificate is
// verified if it shows one; the gate decides about clients without one.
std::shared_ptr<grpc::ServerCredentials> PortCredentials(std::shared_ptr<tls::TlsFiles> files,
                                                         int slot);

}  // namespace kvd::server
