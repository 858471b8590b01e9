// Sizes the admission queues of a store by its flags.
#pragma once

#include <vector>

#include "server/daemon/config/server_options.h"
#include "server/grpc/transport/client_connections.h"
#include "server/grpc/transport/loop_requests.h"

namespace kvd::server {

std::shared_ptr<admission::Holdings> MakeHoldings(const ServerOptions& options);

// The buffers of all loops together.
size_t BufferBytesOf(const ServerOptions& options);

// Gives each loop a queue, and returns the queues. `store_loop` may be one of `group_loops`.
std::vector<admission::RequestQueue*> InstallAdmission(
    const ServerOptions& options, CqLoop* store_loop, std::vector<CqLoop*> group_loops,
    std::shared_ptr<admission::Holdings> holdings, service::ClientConnections* connections);

}  // namespace kvd::server
