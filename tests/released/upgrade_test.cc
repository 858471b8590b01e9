// A cluster of the released version is upgraded store by store while clients load it, in every
// order: both versions lead, follow, send snapshots, split and move shards and run jobs together,
// and a store goes back to the released program before the cluster's version rises.
#include "gtest/gtest.h"
#include "proto/types/cluster_identity.h"
#include "tests/released/upgraded_cluster.h"

namespace kvd {
namespace {

using Program = UpgradedCluster::Program;

class UpgradeTest : public testing::TestWithParam<std::vector<int>> {};

TEST_P(UpgradeTest, StoreByStoreUnderLoad) {
  static const ReleasedPrograms released;  // unpacked once for all cases
  if (!released.missing().empty()) GTEST_SKIP() << released.missing();
  const std::vector<int>& order = GetParam();
  UpgradedCluster cluster(&released);
  cluster.PutWithTtl();
  // The first one gets a snapshot from the released version, and leads.
  ASSERT_NO_FATAL_FAILURE(cluster.RestartBehindTheLog(order[0], Program::kToday));
  cluster.Lead(order[0]);
  ASSERT_NO_FATAL_FAILURE(cluster.CountWords());
  cluster.SplitShard("n");
  cluster.PutWithTtl();
  // A store of the released version gets one from it.
  ASSERT_NO_FATAL_FAILURE(cluster.RestartBehindTheLog(order[1], Program::kReleased));
  cluster.Lead(order[1]);
  ASSERT_NO_FATAL_FAILURE(cluster.CountWords());
  cluster.MoveShard();
  // The first one goes back, and forth again.
  ASSERT_NO_FATAL_FAILURE(cluster.Restart(order[0], Program::kReleased));
  ASSERT_NO_FATAL_FAILURE(cluster.Restart(order[0], Program::kToday));
  ASSERT_NO_FATAL_FAILURE(cluster.Restart(order[1], Program::kToday));
  EXPECT_EQ(cluster.VersionAt(order[0]), kFirstClusterVersion);
  cluster.Lead(order[2]);
  cluster.CheckTtls();
  ASSERT_NO_FATAL_FAILURE(cluster.Restart(order[2], Program::kToday));
  cluster.AwaitVersion(kProgramClusterVersion);

  cluster.PutWithTtl();
  cluster.MoveShard();
  ASSERT_NO_FATAL_FAILURE(cluster.CountWords());
  cluster.StopAndCheck();
}

INSTANTIATE_TEST_SUITE_P(Orders, UpgradeTest,
                         testing::Values(std::vector<int>{1, 2, 3}, std::vector<int>{1, 3, 2},
                                         std::vector<int>{2, 1, 3}, std::vector<int>{2, 3, 1},
                                         std::vector<int>{3, 1, 2}, std::vector<int>{3, 2, 1}));

}  // namespace
}  // namespace kvd
