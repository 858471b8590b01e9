// The processors and the memory that a process may use, by its cgroup (version 1 or 2).
#pragma once

#include <cstdint>
#include <string>

namespace kvd::server {

struct MachineLimits {
  uint32_t cores = 1;  // rounded up
  uint64_t memory_bytes = UINT64_MAX;
  uint64_t quota_period_us = 0;  // of the CPU quota; 0: there is none
  double quota_cores = 1e9;      // that quota
};

// The lowest limits of the process's cgroup and those above it, and at most `cores`. /proc and /sys
// are read below `root`.
MachineLimits ReadLimits(const std::string& root, uint32_t cores);
// Of this process, with the cores of its affinity mask.
MachineLimits OwnLimits();

}  // namespace kvd::server
