// All replicas of a group are lost for good: an operator has its shards served anew, without their
// data. The release d46fcbf had no command for it.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/shardctrler/commands.h"
#include "tests/shardctrler/lone_controller.h"

namespace kvd::shardctrler {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Six stores. Group 2 has all keys, on store 2, group 3 is on store 3.
class RestartTest : public testing::Test {
 protected:
  void SetUp() override {
    Do(BootstrapCommand());
    Do(JoinCommand(
        {StoreNumber(2), StoreNumber(3), StoreNumber(4), StoreNumber(5), StoreNumber(6)}));
    Carry(OperationId(1));
    Carry(Begin(ChangeOf(2, {2}, {2})));
    Carry(Begin(GroupOn({3})));
    Carry(Begin(SplitOf(1, "m")));
    Do(VersionCommand(2, {1, 2, 3, 4, 5, 6}));
  }
  Result Do(const Command& command) {
    auto result = controller_.Apply(command);
    EXPECT_TRUE(result.ok()) << result.status();
    return result.value_or(Result());
  }
  std::string Refused(const Command& command) {
    auto result = controller_.Apply(command);
    EXPECT_FALSE(result.ok());
    return std::string(result.status().message());
  }
  OperationId Begin(const Operation& operation) { return Do(OpenCommand(operation)).operation; }
  void Step(OperationId id) {
    const Operation& o = *state().FindOperation(id);
    Do(AdvanceCommand(id, o.phase, NextOf(o)));
  }
  void Carry(OperationId id) {
    while (IsOpen(state().FindOperation(id)->phase)) Step(id);
  }
  void Lose(uint64_t store) { Do(StateCommand(store, StoreState::kGone, /*lost=*/true)); }
  Phase PhaseOf(OperationId id) const { return state().FindOperation(id)->phase; }
  const State& state() const { return controller_.state(); }

  LoneController controller_;
};

TEST_F(RestartTest, TheShardsAreServedAnewUnderHigherEpochs) {
  EXPECT_THAT(Refused(OpenCommand(RestartOf(2, {4}))),
              AllOf(HasSubstr("has a replica on store 2, which has not been removed"),
                    HasSubstr("kvctl store remove 2 --lost")));
  Lose(2);
  Epoch before = state().shards().At("a")->second.epoch;
  ReplicaId lost = state().FindGroup(GroupId(2))->replicas[0].id;
  OperationId id = Begin(RestartOf(2, {4, 5, 6}));
  EXPECT_THAT(state().FindOperation(id)->removed, ElementsAre(lost));
  // Nothing that changes its shards or its replicas can begin meanwhile.
  for (const Operation& o : {MoveOf(1, 3), SplitOf(1, "c"), MergeOf(1), ChangeOf(2, {3}, {})})
    EXPECT_THAT(Refused(OpenCommand(o)), HasSubstr("(restart-group) is in progress on group 2"));
  EXPECT_THAT(Refused(OpenCommand(RestartOf(2, {4}))), HasSubstr("(restart-group) is in progress"));
  EXPECT_THAT(Refused(AdvanceCommand(id, Phase::kRunning, Phase::kCancelling)),
              HasSubstr("cannot become cancelling"));
  ConfigNumber config = state().ids().config;
  Carry(id);
  for (const char* key : {"a", "z"}) {
    EXPECT_EQ(state().shards().At(key)->second.epoch, before + 1) << key;
    EXPECT_EQ(state().shards().At(key)->second.group, GroupId(2)) << key;
  }
  EXPECT_EQ(state().ids().config, config + 1);
  EXPECT_EQ(state().FindGroup(GroupId(2))->replicas.size(), 3u);
  controller_.Restart();
  EXPECT_EQ(PhaseOf(id), Phase::kDone);
  Carry(Begin(MoveOf(1, 3)));
}

TEST_F(RestartTest, WhatCantBeRestartedIsRefused) {
  EXPECT_THAT(Refused(OpenCommand(RestartOf(1, {4}))),
              HasSubstr("group 1 is the controller group"));
  EXPECT_THAT(Refused(OpenCommand(RestartOf(9, {4}))), HasSubstr("there is no group 9"));
  Lose(2);
  EXPECT_THAT(Refused(OpenCommand(RestartOf(2, {}))), HasSubstr("stores"));
  EXPECT_THAT(Refused(OpenCommand(RestartOf(2, {2}))), HasSubstr("store 2 is gone"));
}

// Programs of the release can't read the operation.
TEST_F(RestartTest, ItNeedsClusterVersion2) {
  LoneController old;
  ASSERT_TRUE(old.Apply(BootstrapCommand()).ok());
  ASSERT_TRUE(old.Apply(AdvanceCommand(OperationId(1), Phase::kRunning, Phase::kDone)).ok());
  EXPECT_THAT(std::string(old.Apply(OpenCommand(RestartOf(2, {1}))).status().message()),
              HasSubstr("the cluster has version 1"));
}

// A store that was to take a new replica is lost too, before the group had anything.
TEST_F(RestartTest, OneThatWaitsForALostStoreIsBegunAnew) {
  Lose(2);
  OperationId first = Begin(RestartOf(2, {4}));
  Lose(4);
  OperationId second = Begin(RestartOf(2, {5, 6}));
  EXPECT_EQ(PhaseOf(first), Phase::kCancelled);
  Step(second);
  Lose(5);
  // The other one may have taken in data.
  EXPECT_THAT(Refused(OpenCommand(RestartOf(2, {3}))), HasSubstr("(restart-group) is in progress"));
  Lose(6);
  Carry(Begin(RestartOf(2, {3})));
  EXPECT_EQ(PhaseOf(second), Phase::kCancelled);
}

TEST_F(RestartTest, WhatDependsOnTheLostReplicasEnds) {
  OperationId away = Begin(MoveOf(1, 3));
  OperationId split = Begin(SplitOf(2, "t"));
  OperationId change = Begin(ChangeOf(2, {4}, {}));
  Step(away);
  ASSERT_EQ(PhaseOf(away), Phase::kForward);
  Lose(2);
  OperationId id = Begin(RestartOf(2, {5}));
  EXPECT_EQ(PhaseOf(change), Phase::kCancelled);
  EXPECT_EQ(PhaseOf(split), Phase::kCancelling);
  EXPECT_EQ(PhaseOf(away), Phase::kCancelling);
  Step(id);
  EXPECT_THAT(Refused(AdvanceCommand(id, Phase::kForward, Phase::kDone)),
              HasSubstr("(move) on shard 1 of group 2 must finish first"));
  Carry(split);
  // The target says that it had got everything before the source was lost.
  Do(AdvanceCommand(away, Phase::kCancelling, Phase::kPublished));
  Carry(away);
  EXPECT_EQ(state().shards().At("a")->second.group, GroupId(3));
  Epoch kept = state().shards().At("a")->second.epoch;
  Carry(id);
  EXPECT_EQ(state().shards().At("a")->second.epoch, kept) << "it has its data, elsewhere";
}

// Its source has everything still, and waits.
TEST_F(RestartTest, AMoveToTheGroupGoesOnAfterwards) {
  OperationId move = Begin(MoveOf(1, 3));
  Step(move);
  Lose(3);
  OperationId id = Begin(RestartOf(3, {5}));
  EXPECT_EQ(PhaseOf(move), Phase::kForward);
  EXPECT_THAT(Refused(AdvanceCommand(move, Phase::kForward, Phase::kPublished)),
              HasSubstr("(restart-group) is in progress on group 3"));
  Carry(id);
  Carry(move);
  EXPECT_EQ(state().shards().At("a")->second.group, GroupId(3));
}

// How the drain of a store was forced is recorded from version 2 on.
TEST_F(RestartTest, AForcedDrainIsRecorded) {
  Do(StateCommand(4, StoreState::kDraining, /*lost=*/true));
  EXPECT_TRUE(state().FindStore(StoreId(4))->forced);
  Do(StateCommand(5, StoreState::kDraining));
  EXPECT_FALSE(state().FindStore(StoreId(5))->forced);
  Do(StateCommand(5, StoreState::kDraining, /*lost=*/true));
  controller_.Restart();
  EXPECT_TRUE(state().FindStore(StoreId(4))->forced && state().FindStore(StoreId(5))->forced);
  Do(StateCommand(4, StoreState::kServing));
  EXPECT_FALSE(state().FindStore(StoreId(4))->forced);
}

}  // namespace
}  // namespace kvd::shardctrler
