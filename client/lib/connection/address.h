// Checks the addresses that a client is given. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace kvd::client {

// INVALID_ARGUMENT if there is none, or naming the first that is not HOST:PORT, and why.
absl::Status CheckAddresses(const std::vector<std::string>& addresses);

}  // namespace kvd::client
