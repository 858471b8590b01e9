// The choice of the stores of a new group.
#include "shardctrler/scheduler/placement.h"

#include <set>

#include "gtest/gtest.h"
#include "tests/shardctrler/obedient_cluster.h"

namespace kvd::shardctrler {
namespace {

class PlacementTest : public ObedientCluster {
 protected:
  static JoiningStore On(uint64_t n, const std::string& host, uint32_t cores = 1) {
    JoiningStore store = StoreNumber(n, "", cores);
    store.labels["host"] = host;
    return store;
  }

  void Label(uint64_t store, const std::string& value, const std::string& name = "host") {
    Command command;
    command.kind = CommandKind::kSetLabel;
    command.store = StoreId(store);
    command.name = name;
    command.text = value;
    Do(command);
  }

  void ExpectEachHostDispensable() const {
    for (const auto& [id, group] : state().groups()) {
      std::map<std::string_view, size_t> counts;
      for (const Replica& replica : group.replicas)
        ++counts[state().FindStore(replica.store)->Host()];
      for (const auto& [host, count] : counts)
        EXPECT_LT(2 * count, group.replicas.size()) << "group " << id.value() << " on " << host;
    }
  }
};

TEST_F(PlacementTest, GrowthBalanceAndRepairKeepReplicasOnSeparateHosts) {
  Label(1, "a");
  Join({On(2, "b"), On(3, "c")});
  Settle();
  Join({On(4, "a", 8), On(5, "b", 8), On(6, "c")});
  Settle();
  ExpectEachHostDispensable();
  for (uint64_t store : {4, 2}) {
    Do(SetCommand("auto-balance", 0));
    Drain(store);
    Settle();
    ExpectEachHostDispensable();
  }
}

TEST_F(PlacementTest, ReplicasLeaveAHostThatTurnsOutToBeShared) {
  Join({StoreNumber(2, "", 4), StoreNumber(3, "", 4), StoreNumber(4, "", 4), StoreNumber(5)});
  Settle();
  for (uint64_t store : {1, 2, 3, 4, 5}) Label(store, absl::StrCat("node-", store % 3));
  Settle();
  EXPECT_GT(changes_, 0u);
  ExpectEachHostDispensable();
}

TEST_F(PlacementTest, TheControllerHasThreeVotersIfOneHostWouldHaveThreeOfFive) {
  Label(1, "a");
  Join({On(2, "a"), On(3, "a"), On(4, "b"), On(5, "c"), On(6, "c")});
  Settle();
  EXPECT_EQ(state().FindGroup(kControllerGroup)->replicas.size(), 5u);
  Label(6, "a");
  Settle();
  ExpectEachHostDispensable();
}

TEST_F(PlacementTest, TheControllerHasThreeVotersIfOneZoneWouldHaveThreeOfFive) {
  Join({StoreNumber(2, "a", 8), StoreNumber(3, "a", 8), StoreNumber(4, "b", 8),
        StoreNumber(5, "c", 8)});
  Label(1, "a", "zone");
  Settle();
  EXPECT_EQ(state().FindGroup(kControllerGroup)->replicas.size(), 3u);
}

TEST_F(PlacementTest, StoresWithOneAddressShareAHost) {
  JoiningStore second = StoreNumber(2, "", 8);
  second.address = "10.0.0.1:7490";
  Join({second, StoreNumber(3), StoreNumber(4)});
  Settle();
  ExpectEachHostDispensable();
}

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
