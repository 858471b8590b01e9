// The division of a store's file descriptors.
#pragma once

#include <sys/resource.h>

#include <algorithm>

namespace kvd {

// Raises the soft limit, which is often too low, towards the hard one. Returns the limit in force.
inline int RaiseDescriptorLimit() {
  constexpr rlim_t kEnough = 1 << 20;
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;
  rlimit raised = limit;
  raised.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, kEnough));
  if (setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  return static_cast<int>(std::min(limit.rlim_cur, kEnough));
}

// The number of files that the state's database keeps open.
inline int StateDescriptors(int limit) { return std::max(limit / 8, 1024); }

}  // namespace kvd
