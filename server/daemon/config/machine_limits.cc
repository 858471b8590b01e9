#include "server/daemon/config/machine_limits.h"

#include <sched.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "absl/strings/str_split.h"

namespace kvd::server {
namespace {

// "max", -1 and a missing file leave no positive number: no limit.
void LowerBy(const std::filesystem::path& group, MachineLimits* limits) {
  int64_t quota = 0, period = 0, memory = 0, memory_high = 0;
  std::ifstream(group / "cpu.max") >> quota >> period;
  std::ifstream(group / "cpu.cfs_quota_us") >> quota;
  std::ifstream(group / "cpu.cfs_period_us") >> period;
  std::ifstream(group / "memory.max") >> memory;
  std::ifstream(group / "memory.limit_in_bytes") >> memory;
  std::ifstream(group / "memory.high") >> memory_high;
  if (quota > 0 && period > 0) {
    limits->quota_cores =
        std::min(limits->quota_cores, static_cast<double>(quota) / static_cast<double>(period));
    limits->quota_period_us = std::max(limits->quota_period_us, static_cast<uint64_t>(period));
    limits->cores =
        static_cast<uint32_t>(std::min<int64_t>(limits->cores, (quota - 1) / period + 1));
  }
  // Above memory.high, the kernel stalls each allocation.
  for (int64_t limit : {memory, memory_high}) {
    if (limit > 0)
      limits->memory_bytes = std::min(limits->memory_bytes, static_cast<uint64_t>(limit));
  }
}

}  // namespace

MachineLimits ReadLimits(const std::string& root, uint32_t cores) {
  MachineLimits limits{std::max(cores, 1U)};
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    // ID:CONTROLLERS:PATH. In a container the mount point itself may be the process's group.
    std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    std::filesystem::path group = root + "/sys/fs/cgroup/" + fields[1];
    LowerBy(group, &limits);
    for (const auto& name : std::filesystem::path(fields[2]).relative_path())
      LowerBy(group /= name, &limits);
  }
  return limits;
}

MachineLimits OwnLimits() {
  cpu_set_t allowed;
  bool known = sched_getaffinity(0, sizeof allowed, &allowed) == 0;
  return ReadLimits(
      "", known ? static_cast<uint32_t>(CPU_COUNT(&allowed)) : std::thread::hardware_concurrency());
}

}  // namespace kvd::server
