// Ids that no other store draws: of clusters, processes, and stores that have no id yet.
#pragma once

#include <cstdint>

namespace kvd::server {

// Random, and never 0. Below 2^63.
uint64_t RandomId();

}  // namespace kvd::server
