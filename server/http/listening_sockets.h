// Sockets that listen on a HOST:PORT.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::service {

// One for every address that the host stands for; non-blocking, closed when a program is executed.
// The caller closes them. The error says why there are none and what helps, and names neither flag
// nor address.
absl::StatusOr<std::vector<int>> ListenOn(const std::string& address);
// The same for another port on the addresses of these sockets. It asks no name server.
absl::StatusOr<std::vector<int>> ListenBeside(const std::vector<int>& sockets, uint16_t port);

// Closes a connection such that its client sees at once that nobody serves it.
void TurnAway(int connection);

}  // namespace kvd::service
