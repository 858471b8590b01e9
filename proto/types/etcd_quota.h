// The measure of an etcd keyspace's quota.
#pragma once

#include <cstdint>

namespace kvd {

// Each version counts its key, its value and this much more.
inline constexpr uint64_t kQuotaBytesPerVersion = 64;

}  // namespace kvd
