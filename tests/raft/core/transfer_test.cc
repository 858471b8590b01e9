// What becomes of a transfer of leadership whose messages come when the leader has its lease back.
#include <algorithm>

#include "gtest/gtest.h"
#include "tests/raft/core/harness.h"

namespace kvd::raft {
namespace {

CoreOptions SlowOptions() {
  return {.election_timeout_min = milliseconds(15'000), .lease_duration = milliseconds(13'500)};
}

class Transfer : public testing::Test {
 protected:
  explicit Transfer(bool slow_target = false) : h_(3) {
    if (slow_target) {
      h_.SetOptions(SlowOptions());
      h_.Restart(3);
      h_.core(1).EnableShortLeases();
    }
    h_.Campaign(1);
    h_.Stabilize();
    h_.Elapse(milliseconds(500));
    term_ = h_.core(1).term();
    EXPECT_TRUE(h_.core(1).TransferLeadership(h_.now(), ReplicaId(3)).ok());
    h_.Drain();
    for (auto [from, to] : {std::pair(1U, 3U), {3U, 1U}}) {
      for (const Message& m : h_.network()) {
        if (m.from == ReplicaId(from) && m.to == ReplicaId(to)) h_.core(to).Step(h_.now(), m);
      }
      std::erase_if(h_.network(), [to](const Message& m) { return m.to == ReplicaId(to); });
      h_.Drain();
    }
  }

  // Takes such a message out of the network.
  Message Take(MessageType type, uint64_t to) {
    auto& network = h_.network();
    auto it = std::find_if(network.begin(), network.end(), [&](const Message& m) {
      return m.type == type && m.to == ReplicaId(to);
    });
    EXPECT_NE(it, network.end());
    Message taken = *it;
    network.erase(it);
    return taken;
  }
  // The leader has given the transfer up, and trusts its lease again.
  void ExpectServing() {
    EXPECT_TRUE(h_.core(1).IsLeader());
    EXPECT_EQ(h_.core(1).term(), term_);
    EXPECT_TRUE(h_.core(1).HoldsLease(h_.now()));
  }

  Harness h_;
  Term term_;
};

TEST(TransferWithRounds, DoesNotWaitForTheLeadersDisk) {
  Harness h(3, {.rounds = {.bytes_max = 1000}});
  h.Campaign(1);
  h.Elapse(milliseconds(500));
  h.node(1).disk_stopped = true;
  for (const char* command : {"in flight", "waits for the next round"}) {
    ASSERT_TRUE(h.Propose(1, command).ok());
    h.Stabilize();
  }
  ASSERT_LT(h.core(3).log().last_index(), h.core(1).log().last_index());
  ASSERT_TRUE(h.core(1).TransferLeadership(h.now(), ReplicaId(3)).ok());
  h.Stabilize();
  EXPECT_TRUE(h.core(3).IsLeader());
}

TEST(TransferToAPausedDisk, DoesNotDeposeTheLeader) {
  Harness h(3);
  h.Campaign(1);
  h.Elapse(milliseconds(500));
  Term term = h.core(1).term();
  h.node(3).disk_stopped = true;
  ASSERT_TRUE(h.core(1).TransferLeadership(h.now(), ReplicaId(3)).ok());
  h.Elapse(milliseconds(3000));
  EXPECT_EQ(h.core(3).term(), term);
  h.node(3).disk_stopped = false;
  h.Elapse(milliseconds(3000));
  EXPECT_TRUE(h.core(1).IsLeader());
  EXPECT_EQ(h.core(1).term(), term);
}

TEST_F(Transfer, TimeoutNowOfLongAgoIsNotObeyed) {
  Message late = Take(MessageType::kTimeoutNow, 3);
  h_.Elapse(milliseconds(3000));
  ExpectServing();
  h_.network().push_back(late);
  h_.Stabilize();
  ExpectServing();
}

class TransferToASlowTarget : public Transfer {
 protected:
  TransferToASlowTarget() : Transfer(/*slow_target=*/true) {}
};

TEST_F(TransferToASlowTarget, EndsWithTheLeadersTimeout) {
  Message late = Take(MessageType::kTimeoutNow, 3);
  h_.Elapse(milliseconds(3000));
  ExpectServing();
  h_.network().push_back(late);
  h_.Stabilize();
  ExpectServing();
}

TEST(LowerElectionTimeout, ElectsNoLeaderDuringAnEarlierLease) {
  Harness h(3, SlowOptions());
  h.Campaign(1);
  h.Elapse(milliseconds(500));
  h.Isolate(1);
  h.SetOptions({.earlier_promises_end = h.now() + SlowOptions().election_timeout_min});
  h.Restart(2);
  h.Restart(3);
  h.Elapse(milliseconds(12'000));
  ASSERT_TRUE(h.core(1).HoldsLease(h.now()));
  EXPECT_FALSE(h.core(2).IsLeader() || h.core(3).IsLeader());
  h.Elapse(milliseconds(8'000));
  EXPECT_TRUE(h.core(2).IsLeader() || h.core(3).IsLeader());
}

// The candidate was away meanwhile, and has not noticed yet for how long.
TEST_F(Transfer, AVoteOfLongAgoDoesNotCount) {
  h_.core(3).Step(h_.now(), Take(MessageType::kTimeoutNow, 3));
  h_.Drain();
  Message request = Take(MessageType::kVote, 2);
  (void)Take(MessageType::kVote, 1);
  auto candidate = std::move(h_.node(3).core);
  h_.Elapse(milliseconds(3000));
  ExpectServing();
  h_.core(2).Step(h_.now(), request);
  h_.Drain();
  Message vote = Take(MessageType::kVoteReply, 3);
  ASSERT_FALSE(vote.reject);
  h_.node(3).core = std::move(candidate);
  h_.core(3).Step(h_.now(), vote);
  EXPECT_FALSE(h_.core(3).IsLeader());
  ExpectServing();
}

}  // namespace
}  // namespace kvd::raft
