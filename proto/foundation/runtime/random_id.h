// IDs of clusters, processes and requests. Simulated code uses the generator of its loop instead.
#pragma once

#include <cstdint>

namespace kvd {

// Random, and never 0. Below 2^63.
uint64_t RandomId();

}  // namespace kvd
