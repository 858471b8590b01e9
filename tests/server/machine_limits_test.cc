// Limits of cgroups, from files as the kernel writes them.
#include "server/daemon/config/machine_limits.h"

#include <filesystem>
#include <fstream>
#include <map>

#include "gtest/gtest.h"
#include "tests/scratch_directory.h"

namespace kvd::server {
namespace {

MachineLimits LimitsWith(const std::string& groups, std::map<std::string, std::string> files) {
  ScratchDirectory root;
  files["../../../proc/self/cgroup"] = groups;
  for (const auto& [name, text] : files) {
    auto path = std::filesystem::path(root.path() + "/sys/fs/cgroup/" + name).lexically_normal();
    create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  }
  return ReadLimits(root.path(), 64);
}

TEST(MachineLimits, TheLowestOnTheWayUpCounts) {
  MachineLimits limits = LimitsWith("0::/a/b", {{"a/cpu.max", "250000 100000"},
                                                {"a/b/cpu.max", "max 100000"},
                                                {"a/memory.max", "max"},
                                                {"a/b/memory.max", "4096"}});
  EXPECT_EQ(limits.cores, 3U);
  EXPECT_EQ(limits.memory_bytes, 4096U);
}

TEST(MachineLimits, MemoryHighCountsAsALimit) {
  EXPECT_EQ(LimitsWith("0::/a", {{"a/memory.max", "8192"}, {"a/memory.high", "4096"}}).memory_bytes,
            4096U);
  EXPECT_EQ(LimitsWith("0::/a", {{"a/memory.max", "8192"}, {"a/memory.high", "max"}}).memory_bytes,
            8192U);
}

TEST(MachineLimits, Version1InAContainer) {
  MachineLimits limits = LimitsWith("4:memory:/host/id\n3:cpu,cpuacct:/host/id",
                                    {{"cpu,cpuacct/cpu.cfs_quota_us", "50000"},
                                     {"cpu,cpuacct/cpu.cfs_period_us", "100000"},
                                     {"memory/memory.limit_in_bytes", "8192"}});
  EXPECT_EQ(limits.cores, 1U);
  EXPECT_EQ(limits.memory_bytes, 8192U);
}

TEST(MachineLimits, NoneLeavesTheMachine) {
  EXPECT_EQ(
      LimitsWith("3:cpu:/", {{"cpu/cpu.cfs_quota_us", "-1"}, {"cpu/cpu.cfs_period_us", "100000"}})
          .cores,
      64U);
  EXPECT_EQ(LimitsWith("", {}).memory_bytes, UINT64_MAX);
}

}  // namespace
}  // namespace kvd::server
