// Simulated clusters whose scans remember every range without a live key, however few dead ones it
// has: what they give is compared with what was written, under faults, moves and outputs of jobs.
#include <functional>

#include "gtest/gtest.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

TEST(EmptyRanges, ChangeNoScan) {
  size_t known = 0;
  size_t scans = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    WorldOptions options;
    options.seed = seed;
    options.faults = seed % 3 != 0;
    options.outputs = seed % 2 == 0;
    World world(options);
    // Stores that start again have new replicas.
    std::function<void()> look = [&] {
      for (auto& [id, store] : world.stores()) {
        if (!store->running()) continue;
        for (const auto& [group, local] : store->node().groups().all()) {
          storage::EmptyRanges* empty = local.group->empty_ranges();
          if (empty == nullptr) continue;
          empty->SetWorth(1);
          known += empty->size();
        }
      }
      world.scheduler().After(milliseconds(20), look);
    };
    look();
    scans += world.Run().scans;
  }
  EXPECT_GT(scans, 0u);
  EXPECT_GT(known, 0u);
}

}  // namespace
}  // namespace kvd::sim
