// Closes client connections on any port. gRPC offers no access to the connection of a call, so
// this searches the process's descriptors. Thread-safe.
#pragma once

#include <cstddef>
#include <set>
#include <string>

namespace kvd::service {

// HOST:PORT, as gRPC and the HTTP server name a client. Empty unless the socket is connected.
std::string PeerAddressOfSocket(int fd);

// Shuts down the sockets whose peers have these addresses (HOST:PORT), and returns their number.
// The descriptors stay open until their servers notice.
size_t DisconnectPeers(const std::set<std::string>& addresses);

}  // namespace kvd::service
