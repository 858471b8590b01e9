// Short leases, early elections and follower reads.
#include "gtest/gtest.h"
#include "tests/raft/core/harness.h"

namespace kvd::raft {
namespace {

class Failover : public testing::Test {
 protected:
  Failover() : h_(3) {
    for (uint64_t id : {1, 2, 3}) h_.core(id).EnableShortLeases();
    h_.Campaign(1);
    h_.Stabilize();
    h_.Elapse(milliseconds(500));
    Commit("a");
    term_ = h_.core(1).term();
  }

  void Commit(const std::string& command) {
    ASSERT_TRUE(h_.Propose(1, command).ok());
    h_.Stabilize();
  }
  void Refuse(std::initializer_list<uint64_t> followers) {
    for (uint64_t id : followers) h_.core(id).OnLeaderUnreachable(h_.now());
  }
  bool Read(uint64_t id) { return h_.core(2).FollowerRead(h_.now(), id).ok(); }

  Harness h_;
  Term term_;
};

TEST_F(Failover, ElectionStartsWhenThePromiseEnds) {
  h_.Isolate(1);
  Refuse({2, 3});
  h_.Elapse(milliseconds(180));
  EXPECT_EQ(h_.core(2).term(), term_);
  EXPECT_FALSE(h_.core(1).HoldsLease(h_.now()));
  h_.Elapse(milliseconds(20));
  EXPECT_TRUE(h_.core(2).IsLeader());
  EXPECT_EQ(h_.core(2).election_cause().kind, ElectionCause::Kind::kLeaderUnreachable);
}

TEST_F(Failover, EachElectionHasItsCause) {
  using Kind = ElectionCause::Kind;
  EXPECT_EQ(h_.core(1).election_cause().kind, Kind::kNoLeader);
  ASSERT_TRUE(h_.core(1).TransferLeadership(h_.now(), ReplicaId(2)).ok());
  h_.Elapse(milliseconds(200));
  ASSERT_TRUE(h_.core(2).IsLeader());
  EXPECT_EQ(h_.core(2).election_cause().kind, Kind::kHandover);
  h_.Isolate(2);
  h_.Elapse(milliseconds(3000));
  uint64_t leader = h_.core(1).IsLeader() ? 1 : 3;
  EXPECT_EQ(h_.core(leader).election_cause().kind, Kind::kLeaderSilent);
  EXPECT_GE(h_.core(leader).election_cause().without_leader, CoreOptions().election_timeout_min);
  // Only the old leader has the last entry, so no other replica can win with its vote.
  h_.Isolate(leader);
  ASSERT_TRUE(h_.Propose(leader, "b").ok());
  h_.Elapse(milliseconds(3000));
  h_.Heal();
  h_.Isolate(2);
  h_.Elapse(milliseconds(3000));
  ASSERT_TRUE(h_.core(leader).IsLeader());
  EXPECT_EQ(h_.core(leader).election_cause().kind, Kind::kSteppedDown);
}

TEST_F(Failover, ALeaderThatStepsDownIsAsFreshAsItsLastRound) {
  MonotonicTime isolated = h_.now();
  h_.Isolate(1);
  h_.Elapse(milliseconds(2000));
  ASSERT_FALSE(h_.core(1).IsLeader());
  EXPECT_GE(h_.core(1).fresh_as_of(), isolated - milliseconds(200));
  EXPECT_LE(h_.core(1).fresh_as_of(), isolated);
}

TEST_F(Failover, VoterWithTheLongerLogWinsInOneTerm) {
  h_.Cut(1, 2);
  Commit("b");
  h_.Stop(1);
  Refuse({2, 3});
  h_.Elapse(milliseconds(220));
  EXPECT_TRUE(h_.core(3).IsLeader());
  EXPECT_EQ(h_.core(3).term(), term_ + 1);
}

TEST_F(Failover, SimultaneousCandidatesDoNotSplitTheVote) {
  h_.Stop(1);
  Refuse({2, 3});
  h_.Elapse(milliseconds(240), milliseconds(80));
  EXPECT_TRUE(h_.core(2).IsLeader());
  EXPECT_EQ(h_.core(2).term(), term_ + 1);
}

TEST_F(Failover, SlowLeaderKeepsItsFollowersForTheWholeTimeout) {
  h_.Isolate(1);
  Refuse({2});
  h_.Elapse(milliseconds(400));
  h_.Heal();
  h_.Elapse(milliseconds(2000));
  EXPECT_TRUE(h_.core(1).IsLeader());
  EXPECT_EQ(h_.core(2).term(), term_);
}

TEST_F(Failover, IdleLeaderKeepsItsLease) {
  for (int tick = 0; tick < 200; ++tick) {
    h_.Elapse(milliseconds(20));
    ASSERT_TRUE(h_.core(1).HoldsLease(h_.now() + milliseconds(20))) << tick;
  }
}

TEST_F(Failover, FollowerReadsShareARequestAndSeeTheLastCommit) {
  ASSERT_LT(h_.core(2).commit_index(), h_.core(1).commit_index());
  uint64_t sent = h_.messages_sent;
  ASSERT_TRUE(Read(1) && Read(2));
  h_.Stabilize();
  h_.Drain();
  EXPECT_EQ(h_.messages_sent - sent, 2u);
  ASSERT_EQ(h_.node(2).reads.size(), 2u);
  EXPECT_EQ(h_.node(2).applied_index, h_.core(1).commit_index());
}

TEST_F(Failover, FollowerWithASlowDiskLeavesReadsToTheLeader) {
  h_.node(2).disk_stopped = true;
  Commit("b");
  ASSERT_TRUE(Read(1));
  h_.Elapse(milliseconds(60));
  EXPECT_TRUE(h_.node(2).reads.empty());
  EXPECT_EQ(h_.node(2).failed_reads, std::vector<uint64_t>{1});
  EXPECT_FALSE(Read(2));
}

TEST(FollowerRead, IsRefusedByALeaderThatWasReplaced) {
  Harness h(5);
  for (uint64_t id = 1; id <= 5; ++id) h.core(id).EnableShortLeases();
  h.Campaign(1);
  h.Stabilize();
  h.Elapse(milliseconds(500));
  h.drop = [](const Message& m) { return (m.from.value() <= 2) != (m.to.value() <= 2); };
  for (uint64_t id : {3, 4, 5}) h.core(id).OnLeaderUnreachable(h.now());
  h.Elapse(milliseconds(300));
  ASSERT_TRUE(h.core(1).IsLeader() && h.Propose(3, "new").ok());
  h.Stabilize();
  ASSERT_TRUE(h.core(2).FollowerRead(h.now(), 1).ok());
  h.Elapse(milliseconds(20));
  EXPECT_TRUE(h.node(2).reads.empty());
  EXPECT_EQ(h.node(2).failed_reads, std::vector<uint64_t>{1});
}

}  // namespace
}  // namespace kvd::raft
