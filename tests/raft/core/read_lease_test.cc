// Read leases of followers.
#include "gtest/gtest.h"
#include "tests/raft/core/harness.h"

namespace kvd::raft {
namespace {

class ReadLease : public testing::Test {
 protected:
  ReadLease() : h_(3) {
    for (uint64_t id : {1, 2, 3}) h_.core(id).EnableShortLeases();
    h_.Campaign(1);
    h_.Stabilize();
    h_.Elapse(milliseconds(500));
  }

  void Ask(uint64_t id = 2) { ASSERT_TRUE(h_.core(id).FollowerRead(h_.now(), ++reads_).ok()); }
  void Read(uint64_t id = 2) {
    Ask(id);
    h_.Stabilize();
  }
  // Only the second of two requests in quick succession asks for a lease.
  bool Acquire(uint64_t id = 2) {
    Read(id);
    Read(id);
    return Holds(id);
  }
  bool Holds(uint64_t id = 2) { return h_.core(id).HoldsReadLease(h_.now()); }
  // Whether the entry is committed before any time passes.
  bool Write() {
    auto index = h_.Propose(1, "x");
    h_.Stabilize();
    return index.ok() && h_.core(1).commit_index() >= *index;
  }
  void Pass(int millis) { h_.Elapse(milliseconds(millis), milliseconds(1)); }

  Harness h_;
  uint64_t reads_ = 0;
};

TEST_F(ReadLease, IsGrantedOnlyForFrequentReads) {
  Read();
  EXPECT_FALSE(Holds());
  Pass(50);
  Read();
  EXPECT_FALSE(Holds());
  Read();
  EXPECT_TRUE(Holds());
}

TEST_F(ReadLease, IsNotGrantedSoonAfterAWrite) {
  ASSERT_TRUE(Write());
  EXPECT_FALSE(Acquire());
  Pass(20);
  EXPECT_TRUE(Acquire());
}

TEST_F(ReadLease, EndsWithTheNextEntryWithoutDelayingIt) {
  ASSERT_TRUE(Acquire(2) && Acquire(3));
  EXPECT_TRUE(Write());
  EXPECT_FALSE(Holds(2) || Holds(3));
}

TEST_F(ReadLease, OfAnUnreachableHolderEndsBeforeTheNextCommit) {
  ASSERT_TRUE(Acquire());
  h_.Isolate(2);
  EXPECT_FALSE(Write());
  Pass(18);
  EXPECT_FALSE(Holds()) << "the margin for clock drift";
  EXPECT_LT(h_.core(1).commit_index(), h_.core(1).log().last_index());
  Pass(2);
  EXPECT_EQ(h_.core(1).commit_index(), h_.core(1).log().last_index());
}

TEST_F(ReadLease, CountsFromTheRequest) {
  Read();
  Ask();
  h_.Drain();
  ASSERT_TRUE(h_.DeliverNext());
  h_.Drain();
  h_.ElapseOnly(2, milliseconds(19));
  h_.Stabilize();
  EXPECT_EQ(h_.node(2).reads.size(), 2u);
  EXPECT_FALSE(Holds());
}

TEST_F(ReadLease, DelaysAMembershipChange) {
  ASSERT_TRUE(Acquire());
  h_.Isolate(2);
  MembershipChange change;
  change.remove = {ReplicaId(2)};
  ASSERT_TRUE(h_.core(1).ChangeMembership(h_.now(), change).ok());
  Pass(17);
  EXPECT_TRUE(h_.core(1).configuration().IsJoint());
  Pass(5);
  EXPECT_FALSE(h_.core(1).configuration().Contains(ReplicaId(2)));
}

TEST_F(ReadLease, DelaysATransferOnlyIfTheHolderIsUnreachable) {
  ASSERT_TRUE(Acquire());
  ASSERT_TRUE(h_.core(1).TransferLeadership(h_.now(), ReplicaId(3)).ok());
  h_.Stabilize();
  ASSERT_TRUE(h_.core(3).IsLeader());
  EXPECT_FALSE(Holds());

  Pass(100);
  ASSERT_TRUE(Acquire());
  h_.Isolate(2);
  ASSERT_TRUE(h_.core(3).TransferLeadership(h_.now(), ReplicaId(1)).ok());
  Pass(19);
  EXPECT_TRUE(h_.core(3).IsLeader());
  Pass(2);
  EXPECT_TRUE(h_.core(1).IsLeader());
}

TEST_F(ReadLease, EndsWithinTheLeadersLease) {
  h_.drop = [](const Message& m) { return m.type == MessageType::kHeartbeat; };
  while (h_.core(1).HoldsLease(h_.now() + milliseconds(5))) Pass(1);
  EXPECT_FALSE(Acquire());
  EXPECT_EQ(h_.node(2).reads.size(), 2u);
}

TEST_F(ReadLease, BindsTheVoteOfALeaderThatStepsDown) {
  ASSERT_TRUE(Acquire());
  Message m;
  m.from = ReplicaId(3);
  m.to = ReplicaId(1);
  m.term = h_.core(1).term() + 1;
  m.type = MessageType::kAppendReply;
  m.reject = true;
  h_.core(1).Step(h_.now(), m);
  ASSERT_FALSE(h_.core(1).IsLeader());
  m.type = MessageType::kVote;
  m.index = h_.core(1).log().last_index();
  m.log_term = h_.core(1).log().last_term();
  h_.core(1).Step(h_.now(), m);
  EXPECT_EQ(h_.core(1).vote(), ReplicaId());
  h_.core(1).Step(h_.now() + milliseconds(20), m);
  EXPECT_EQ(h_.core(1).vote(), ReplicaId(3));
}

TEST_F(ReadLease, IsNotTakenFromAResponseToAnEarlierProcess) {
  Read();
  Ask();
  h_.Drain();
  ASSERT_TRUE(h_.DeliverNext());
  h_.Restart(2);
  h_.Stabilize();
  EXPECT_FALSE(Holds());
}

TEST_F(ReadLease, IsNotGrantedToALearner) {
  h_.AddNode(4);
  h_.core(4).EnableShortLeases();
  MembershipChange change;
  change.add_learners = {{ReplicaId(4), StoreId(4)}};
  ASSERT_TRUE(h_.core(1).ChangeMembership(h_.now(), change).ok());
  Pass(300);
  EXPECT_FALSE(Acquire(4));
  EXPECT_EQ(h_.node(4).reads.size(), 2u);
}

TEST_F(ReadLease, IsNotGrantedByALeaderThatIgnoresTheRequest) {
  Read();
  Ask();
  h_.Drain();
  h_.network().back().promise = Duration::zero();
  h_.Stabilize();
  EXPECT_EQ(h_.node(2).reads.size(), 2u);
  EXPECT_FALSE(Holds());
}

}  // namespace
}  // namespace kvd::raft
