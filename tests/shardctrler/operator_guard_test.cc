// What an operator's slip would cost is refused, with the command that does it all the same.
#include "shardctrler/driver/operator_guard.h"

#include "gmock/gmock.h"
#include "tests/shardctrler/obedient_cluster.h"

namespace kvd::shardctrler {
namespace {

using std::chrono::seconds;
using testing::AllOf;
using testing::HasSubstr;

class OperatorGuardTest : public ObedientCluster {
 protected:
  void Grow(uint64_t stores) {
    for (uint64_t n = 2; n <= stores; ++n) Join({StoreNumber(n)});
    Settle();
  }
  std::string DrainRefused(uint64_t store) const {
    return Line(CheckWithdrawal(state(), view_, StoreId(store), StoreState::kDraining));
  }
  std::string Refused(const Operation& operation) const {
    return Line(CheckOperation(state(), view_, operation));
  }
  static std::string Line(const absl::Status& status) { return std::string(status.message()); }
  uint64_t ReplicaOn(uint64_t group, uint64_t store) const {
    for (const Replica& r : state().FindGroup(GroupId(group))->replicas) {
      if (r.store == StoreId(store)) return r.id.value();
    }
    return 0;
  }
};

// The release d46fcbf accepted it, and every group had two replicas.
TEST_F(OperatorGuardTest, OneOfThreeStoresIsNotDrained) {
  Grow(3);
  EXPECT_THAT(DrainRefused(1), AllOf(HasSubstr("would have 2 of 3 replicas"),
                                     HasSubstr("kvctl store drain 1 --force")));
  Join({StoreNumber(4)});
  EXPECT_EQ(DrainRefused(1), "") << "the fourth one takes its place";
}

TEST_F(OperatorGuardTest, DrainsOneAfterTheOtherLeaveEnough) {
  Grow(5);
  for (uint64_t store : {1, 2}) {
    EXPECT_EQ(DrainRefused(store), "");
    Drain(store);
  }
  // Nothing was moved yet: what was asked for before counts all the same.
  EXPECT_THAT(DrainRefused(3), HasSubstr("would have 2 of 3 replicas"));
  Settle();
  EXPECT_THAT(DrainRefused(3), HasSubstr("would have 2 of 3 replicas"));
  Do(StateCommand(1, StoreState::kServing));
  EXPECT_EQ(DrainRefused(3), "") << "a drain was taken back";
  ExpectRepaired(3);
}

TEST_F(OperatorGuardTest, ADeadOrFullStoreTakesNobodysPlace) {
  Grow(4);
  view_.silence[StoreId(4)] = seconds(10);
  EXPECT_THAT(DrainRefused(1), HasSubstr("would have 2 of 3 replicas"));
  // The dead one may be drained: it has nothing to lose.
  EXPECT_EQ(DrainRefused(4), "");
  view_.silence.clear();
  EXPECT_EQ(DrainRefused(1), "");
  ClusterLoad load;
  StoreReport full;
  full.disk_low = true;
  load.Note(StoreId(4), full);
  view_.load = &load;
  bool holds_all = state().group_table().On(StoreId(4)).size() == state().groups().size();
  EXPECT_EQ(DrainRefused(1).empty(), holds_all);
}

TEST_F(OperatorGuardTest, OfTwoStoresEitherCanGo) {
  Grow(2);
  EXPECT_EQ(DrainRefused(1), "") << "a group of one replica goes elsewhere";
  EXPECT_EQ(DrainRefused(9), "") << "the machine says that there is none";
  Drain(1);
  EXPECT_EQ(DrainRefused(2), "") << "the machine says that it is the last one";
}

TEST_F(OperatorGuardTest, WhatALiveStoreWouldTakeWithItIsSaid) {
  Grow(3);
  EXPECT_THAT(
      Line(RefuseLossOfLiveStore(state(), view_, StoreId(3), 120)),
      AllOf(HasSubstr("store 3 is not lost: the controller's leader heard from it 120 ms ago"),
            testing::Not(HasSubstr("majority")), HasSubstr("kvctl store remove 3 --lost --force")));
  view_.silence[StoreId(2)] = seconds(60);
  EXPECT_THAT(Line(RefuseLossOfLiveStore(state(), view_, StoreId(3), 120)),
              HasSubstr("the majority of groups 1, 2, 3"));
}

TEST_F(OperatorGuardTest, AReplicaIsReplacedAndNotJustRemoved) {
  Grow(5);
  std::vector<uint64_t> on;
  for (const Replica& r : state().FindGroup(GroupId(2))->replicas) on.push_back(r.store.value());
  uint64_t spare = 1;
  while (std::count(on.begin(), on.end(), spare) > 0) ++spare;
  EXPECT_THAT(Refused(ChangeOf(2, {}, {ReplicaOn(2, on[0])})),
              HasSubstr("would have 2 of the 3 replicas that the setting `replicas` requires"));
  EXPECT_EQ(Refused(ChangeOf(2, {spare}, {ReplicaOn(2, on[0])})), "");
  view_.silence[StoreId(spare)] = seconds(60);
  EXPECT_THAT(Refused(ChangeOf(2, {spare}, {ReplicaOn(2, on[0])})), HasSubstr("2 of the 3"));
  view_.silence[StoreId(on[1])] = seconds(60);
  EXPECT_THAT(Refused(ChangeOf(2, {}, {ReplicaOn(2, on[0])})),
              HasSubstr("which is not a majority"));
  view_.silence.clear();
  Do(SetCommand("replicas", 1));
  EXPECT_EQ(Refused(ChangeOf(2, {}, {ReplicaOn(2, on[0])})), "") << "fewer are asked for";
}

TEST_F(OperatorGuardTest, NoShardIsMovedToOrFromAGroupWithoutAMajority) {
  Grow(6);
  for (const Replica& r : state().FindGroup(GroupId(3))->replicas)
    view_.silence[r.store] = seconds(60);
  ShardId elsewhere;
  for (const auto& [start, owned] : state().shards().shards()) {
    if (owned.id != ShardId() && owned.group != GroupId(3)) elsewhere = owned.id;
  }
  ASSERT_TRUE(elsewhere);
  EXPECT_THAT(Refused(MoveOf(elsewhere.value(), 3)),
              AllOf(HasSubstr("group 3 has no majority"), HasSubstr("kvctl recover --plan")));
}

}  // namespace
}  // namespace kvd::shardctrler
