// The choice of the stores of a new group.
#include "shardctrler/scheduler/placement.h"

#include <set>

#include "gtest/gtest.h"
#include "tests/shardctrler/obedient_cluster.h"

namespace kvd::shardctrler {
namespace {

class PlacementTest : public ObedientCluster {};

TEST_F(PlacementTest, ANewGroupAvoidsTheStoresOfAnotherGroup) {
  Do(SetCommand("cores-per-group", 12));
  Join({StoreNumber(2), StoreNumber(3), StoreNumber(4), StoreNumber(5), StoreNumber(6)});
  Settle();
  ASSERT_EQ(ShardCounts().size(), 2u);
  std::set<std::set<StoreId>> existing;
  for (const auto& [id, group] : state().groups()) {
    std::set<StoreId> stores;
    for (const Replica& replica : group.replicas) stores.insert(replica.store);
    existing.insert(stores);
  }
  for (uint64_t seed = 0; seed < 100; ++seed) {
    const std::vector<StoreId> stores = Placement(state(), view_).PlaceGroup(3, seed);
    EXPECT_FALSE(existing.contains({stores.begin(), stores.end()})) << seed;
  }
}

}  // namespace
}  // namespace kvd::shardctrler
