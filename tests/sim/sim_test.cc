// The simulator in the form that every change runs: a fixed set of seeds, and that a seed replays.
#include <array>

#include "gtest/gtest.h"
#include "tests/sim/world/cluster.h"

namespace kvd::sim {
namespace {

TEST(Simulation, ASeedReplaysExactly) {
  for (uint64_t seed : {3, 17, 29}) {
    ClusterOptions options;
    options.seed = seed;
    Report first = Cluster(options).Run();
    Report second = Cluster(options).Run();
    EXPECT_EQ(first.ToString(), second.ToString());
    EXPECT_GT(first.operations, 0u);
  }
}

// A replica took a lost one's place, was removed later, and was then added again under the same id.
TEST(Simulation, SeedsThatFailedOnce) {
  for (uint64_t seed : {708147}) {
    ClusterOptions options;
    options.seed = seed;
    Report report = Cluster(options).Run();
    EXPECT_GT(report.disks_lost, 0u);
  }
}

TEST(Simulation, WithoutFaultsNothingIsUnknown) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    ClusterOptions options;
    options.seed = seed;
    options.faults = false;
    Report report = Cluster(options).Run();
    EXPECT_EQ(report.unknown, 0u);
    EXPECT_EQ(report.elections, 1u);
    EXPECT_GT(report.operations, 100u);
  }
}

// Row caches of all sizes are simulated: none, of a few rows, of all.
TEST(Simulation, ReadsAreAnsweredByRowCaches) {
  std::array<uint64_t, 3> cached_reads{};
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    ClusterOptions options;
    options.seed = seed;
    cached_reads[seed % 3] += Cluster(options).Run().cached_reads;
  }
  EXPECT_EQ(cached_reads[0], 0u);
  EXPECT_GT(cached_reads[1], 0u);
  EXPECT_GT(cached_reads[2], 0u);
}

}  // namespace
}  // namespace kvd::sim
