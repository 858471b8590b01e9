// The CPU time and memory of this process. Thread-safe.
#pragma once

#include <sys/resource.h>
#include <unistd.h>

#include <fstream>

namespace kvd::monitor {

struct ProcessUsage {
  double cpu_seconds = 0;
  double resident_bytes = 0;
};

inline ProcessUsage ReadProcessUsage() {
  ProcessUsage usage;
  auto page = static_cast<double>(sysconf(_SC_PAGESIZE));
  double pages = 0, resident = 0;
  std::ifstream("/proc/self/statm") >> pages >> resident;
  usage.resident_bytes = resident * page;
  rusage times = {};
  getrusage(RUSAGE_SELF, &times);
  for (const timeval& time : {times.ru_utime, times.ru_stime}) {
    usage.cpu_seconds += static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  }
  return usage;
}

}  // namespace kvd::monitor
