// The scheduler copies data only for a good reason, and keeps groups small enough to repair.
#include "shardctrler/scheduler/group_count.h"
#include "shardctrler/scheduler/leaders.h"
#include "shardctrler/scheduler/planner.h"
#include "tests/shardctrler/loaded_cluster.h"

namespace kvd::shardctrler {
namespace {

class Restraint : public LoadedCluster {
 protected:
  Restraint() {
    for (auto& key : keys_) key.bytes = 2'000.0 * kMiB / kKeys;
    Grow(3);
    Rest();
    moves_ = changes_ = 0;
  }
  void OverloadGroupTwo() {
    for (ShardId id : state().shards().Of(GroupId(2))) {
      ShardReport report = *load_.Find(id);
      report.reads = 3'000;
      load_.Note(id, report);
    }
  }
  void ReportDegraded(std::set<GroupId> groups) {
    load_.Note(StoreId(1), StoreReport{.degraded = std::move(groups)});
  }
  size_t Planned() { return planner_.Next(state(), view_).size(); }

  const std::set<GroupId> all_ = {GroupId(1), GroupId(2), GroupId(3), GroupId(4)};
  Planner planner_;
};

TEST_F(Restraint, NoShardMovesWhileAReplicaIsMissingOrLags) {
  OverloadGroupTwo();
  view_.silence[StoreId(3)] = kLateAfter;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Planned(), 0U);
  view_.silence.clear();
  ReportDegraded({GroupId(2)});
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Planned(), 0U);
  ReportDegraded({});
  EXPECT_GT(Planned(), 0U);
}

TEST_F(Restraint, NoReplicaMovesWhileAReplicaLags) {
  ReportDegraded(all_);
  Join({StoreNumber(4)});
  EXPECT_EQ(Planned(), 0U);
  ReportDegraded({});
  EXPECT_GT(Planned(), 0U);
}

TEST_F(Restraint, AStoreLeadsOnlyAfterItHasCaughtUp) {
  load_.NoteLeads(StoreId(1), all_);
  ReportDegraded(all_);
  EXPECT_TRUE(SpreadLeaders(state(), view_, 10).empty());
  ReportDegraded({});
  EXPECT_FALSE(SpreadLeaders(state(), view_, 10).empty());
}

TEST_F(Restraint, ANewLeaderDoesNotTakeUnreportedShardsForEmpty) {
  ClusterLoad complete = load_;
  load_.Clear();
  for (const auto& [start, shard] : state().shards().shards()) {
    EXPECT_EQ(Planned(), 0U);
    load_.Note(shard.id, *complete.Find(shard.id));
    EXPECT_EQ(LimitsFor(state(), load_).bytes, 64 * kMiB);
  }
}

TEST_F(Restraint, AFourthStoreGetsReplicasInsteadOfANewGroup) {
  Join({StoreNumber(4)});
  Rest();
  EXPECT_EQ(DataGroups(state()), 3U);
  EXPECT_LE(moves_, 1U);
  EXPECT_EQ(changes_, ReplicaCounts()[StoreId(4)]);
  EXPECT_EQ(changes_, 3U);
}

TEST_F(Restraint, AStragglerIsReplacedOnceThereIsAnotherStore) {
  load_.Note(StoreId(3), StoreReport());
  load_.Note(StoreId(1), StoreReport{.degraded = all_, .stragglers = {{GroupId(2), StoreId(3)}}});
  EXPECT_EQ(Planned(), 0U);
  Join({StoreNumber(4)});
  std::vector<Operation> plan = planner_.Next(state(), view_);
  ASSERT_EQ(plan.size(), 1U);
  EXPECT_EQ(plan[0].added.at(0).store, StoreId(4));
  EXPECT_EQ(plan[0].reason, "repair: the replica on store 3 cannot keep up");
  ReportDegraded({});
  for (bool slow : {true, false}) {
    for (int i = 0; i < 2000; ++i) load_.Note(StoreId(3), StoreReport());
    EXPECT_EQ(load_.IsSlow(StoreId(3)), slow);
  }
}

TEST_F(Restraint, TheNumberOfGroupsGrowsWithTheData) {
  EXPECT_EQ(Planned(), 0U);
  Do(SetCommand("shard-size-max-mb", 2'048));
  for (auto& key : keys_) key.bytes = 100'000.0 * kMiB / kKeys;
  Rest();
  EXPECT_EQ(DataGroups(state()), 7U);
  EXPECT_LT(Spread([](const Amounts& a) { return static_cast<double>(a.bytes); }), 1.6);
}

}  // namespace
}  // namespace kvd::shardctrler
