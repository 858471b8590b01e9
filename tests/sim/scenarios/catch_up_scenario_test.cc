// Replicas that are megabytes behind catch up over a limited network, while writes continue.
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/world/cluster.h"

namespace kvd::sim {
namespace {

class CatchUp : public testing::Test {
 protected:
  static constexpr uint64_t kMiB = 1 << 20;
  static constexpr uint64_t kValueBytes = 64 << 10;

  void Start(uint64_t retained_bytes) {
    ClusterOptions options{.voters = 3, .faults = false, .log_entries_kept = 10};
    options.adjust = [retained_bytes](StoreOptions& store) {
      store.host.core = {.inflight_bytes_max = kMiB, .cache_bytes_max = kMiB};
      store.host.log_bytes_retained = retained_bytes;
      store.host.lag_bytes_max = 4 * kMiB;
      store.host.write_rate_floor = kMiB / 4;
      store.host.straggler_after = std::chrono::seconds(40);
      store.group.snapshot_chunk_bytes = kValueBytes;
      store.group.retention = std::chrono::minutes(10);
    };
    cluster_ = std::make_unique<Cluster>(options);
    cluster_->network().faults.delay_max = cluster_->network().faults.delay_min;
    first_ = cluster_->Leader();
    second_ = &cluster_->store(first_->id().value() % 3 + 1);
    absent_ = &cluster_->store(second_->id().value() % 3 + 1);
    Write(1);
  }

  // Offers 2 MiB a second, with at most four puts in flight. Returns whether `done` held in time.
  bool Write(
      int seconds, const std::function<bool()>& done = [] { return false; }) {
    for (int i = 0; i < 32 * seconds && !done(); ++i) {
      if (SimStore* leader = cluster_->Leader(); leader != nullptr && in_flight_ < 4) {
        service::RequestItem item;
        item.mutable_put()->set_key(absl::StrCat("key", ++keys_));
        item.mutable_put()->set_value(std::string(kValueBytes, 'v'));
        ++in_flight_;
        cluster_->network().endpoints[leader->id().value()].on_request(
            item, [this](const service::ResponseItem&) { --in_flight_; });
      }
      cluster_->Elapse(milliseconds(31));
    }
    return done();
  }
  void MissWrites(int seconds) {
    absent_->Crash();
    Write(seconds);
    ASSERT_GT(first_->core().log().start(), absent_->last_at_crash());
  }
  void Return(uint64_t bandwidth) {
    cluster_->network().bandwidths[absent_->id().value()] = bandwidth;
    absent_->Start();
  }
  bool CatchesUp() {
    return Write(60, [this] { return HostOf(absent_).IsCaughtUp(kGroup); });
  }
  void TransferToSecond() {
    ASSERT_TRUE(HostOf(first_).TransferLeadership(kGroup, second_->core().id()).ok());
    ASSERT_TRUE(cluster_->Await([this] { return cluster_->Leader() == second_; }));
  }
  static raft::Host& HostOf(SimStore* store) { return *store->process().host->HostOf(kGroup); }
  uint64_t Snapshots() { return HostOf(absent_).counters().snapshots_installed; }

  void TearDown() override {
    cluster_->network().bandwidths.clear();
    cluster_->Heal();
    cluster_->Converge();
  }

  int in_flight_ = 0;
  int keys_ = 0;
  std::unique_ptr<Cluster> cluster_;
  SimStore* first_ = nullptr;  // the first leader
  SimStore* second_ = nullptr;
  SimStore* absent_ = nullptr;
};

TEST_F(CatchUp, AnyVoterServesTheMissedLogEvenAfterItsRestart) {
  Start(100 * kMiB);
  MissWrites(8);
  EXPECT_TRUE(HostOf(first_).IsDegraded(kGroup));
  second_->Crash();
  second_->Start();
  Write(2);
  TransferToSecond();
  Write(2);
  Return(20 * kMiB);
  EXPECT_FALSE(HostOf(absent_).IsCaughtUp(kGroup));
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 0U);
  Write(3);
  EXPECT_FALSE(HostOf(second_).IsDegraded(kGroup));
  for (SimStore* store : {first_, second_, absent_})
    EXPECT_LE(HostOf(store).RetainedBytes(kGroup), 2 * kMiB);
}

TEST_F(CatchUp, AFollowerKeepsItsRetainedLogIfANewLeaderAnnouncesAnOlderIndex) {
  Start(100 * kMiB);
  // The second store keeps its last announcement, as if later heartbeats were lost.
  auto& receive = cluster_->network().endpoints[second_->id().value()].on_messages;
  receive = [original = receive, stale = second_->core().commit_index()](auto messages) {
    for (raft::GroupMessage& one : messages) {
      if (one.message.type == raft::MessageType::kHeartbeat) one.message.hint_index = stale;
    }
    original(std::move(messages));
  };
  Write(4);
  SimStore* third = std::exchange(absent_, first_);
  absent_->Crash();
  ASSERT_TRUE(cluster_->Await([this] { return cluster_->Leader() != nullptr; }));
  first_ = cluster_->Leader();
  if (first_ != second_) TransferToSecond();
  Write(5);
  first_ = std::exchange(second_, third);
  TransferToSecond();
  Return(20 * kMiB);
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 0U);
}

TEST_F(CatchUp, TheRetainedLogIsDiscardedAtItsLimit) {
  Start(4 * kMiB);
  MissWrites(8);
  for (SimStore* store : {first_, second_})
    EXPECT_LE(HostOf(store).RetainedBytes(kGroup), 2 * kMiB);
  Return(20 * kMiB);
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 1U);
}

TEST_F(CatchUp, TheRetainedLogIsDiscardedWhenTheDiskFills) {
  Start(100 * kMiB);
  MissWrites(15);
  EXPECT_GT(HostOf(first_).RetainedBytes(kGroup), 20 * kMiB);
  HostOf(first_).SetPressure({.spare_bytes = kMiB});
  Write(1);
  EXPECT_LE(HostOf(first_).RetainedBytes(kGroup), 2 * kMiB);
}

TEST_F(CatchUp, ACorruptRetainedEntryCostsOneSnapshot) {
  Start(100 * kMiB);
  MissWrites(5);
  first_->DamageLog({absent_->last_at_crash() + 5});
  Return(20 * kMiB);
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 1U);
}

TEST_F(CatchUp, ASnapshotSurvivesAChangeOfLeader) {
  Start(12 * kMiB);
  MissWrites(10);
  Return(6 * kMiB);
  Write(1);
  std::vector<raft::CopyProgress> copies = HostOf(first_).Copies();
  ASSERT_EQ(copies.size(), 1U);
  EXPECT_GT(copies[0].bytes, 2 * kMiB);
  EXPECT_GT(copies[0].total_bytes, 20 * kMiB);
  EXPECT_NEAR(static_cast<double>(copies[0].RemainingSeconds().value_or(0)), 3, 1);
  TransferToSecond();
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 1U);
  EXPECT_EQ(HostOf(first_).counters().snapshots_sent, 1U);
  EXPECT_LT(HostOf(second_).counters().snapshot_bytes_sent, 2 * kMiB);
}

TEST_F(CatchUp, WritesAreSlowedForAFollowerThatIsSlowerThanThey) {
  Start(kMiB);
  MissWrites(3);
  Return(3 * kMiB / 2);
  ASSERT_TRUE(Write(20, [this] { return HostOf(first_).WriteLimitOf(kGroup) != 0; }));
  ASSERT_TRUE(Write(60, [this] { return HostOf(first_).Copies().empty(); }));
  EXPECT_EQ(HostOf(first_).WriteLimitOf(kGroup), 0U);
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 1U);
}

TEST_F(CatchUp, AFollowerThatCannotApplyHoldsABoundedLogAndSlowsNobody) {
  Start(100 * kMiB);
  absent_->engine().SetStalled(true);
  Write(10);
  EXPECT_LT(HostOf(absent_).UnappliedBytes(), 8 * kMiB);
  EXPECT_GT(keys_, 11 * 31);
  absent_->engine().SetStalled(false);
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(Snapshots(), 0U);
}

TEST_F(CatchUp, AStalledReplayHasNoRemainingTime) {
  Start(100 * kMiB);
  MissWrites(15);
  Return(4 * kMiB);
  cluster_->Elapse(std::chrono::seconds(2));
  EXPECT_TRUE(HostOf(first_).Copies().at(0).RemainingSeconds());
  absent_->engine().SetStalled(true);
  cluster_->Elapse(std::chrono::seconds(35));
  EXPECT_FALSE(HostOf(first_).Copies().at(0).RemainingSeconds());
  EXPECT_FALSE(HostOf(first_).Straggler(kGroup));
  cluster_->Elapse(std::chrono::seconds(20));
  EXPECT_EQ(HostOf(first_).Straggler(kGroup), absent_->id());
  absent_->engine().SetStalled(false);
}

TEST_F(CatchUp, CompactionDebtSlowsWritesGraduallyToTheFloor) {
  Start(0);
  for (auto [debt, puts_per_second] : {std::pair(0.1, 32), {5.0 / 7, 16}, {1.0, 4}, {0.0, 32}}) {
    HostOf(first_).SetPressure({.compaction_debt = debt});
    Write(1);
    int before = keys_;
    Write(4);
    EXPECT_NEAR(keys_ - before, 4 * puts_per_second, 5) << debt;
  }
  EXPECT_EQ(HostOf(first_).counters().elections_won, 1U);
}

TEST_F(CatchUp, AFollowersCompactionDebtSlowsWritesUnlessTheFloorIsTooFast) {
  Start(0);
  for (auto [debt, slowed] : {std::pair(0.9, true), {1.0, false}, {0.5, true}, {0.0, false}}) {
    HostOf(second_).SetPressure({.compaction_debt = debt});
    Write(3);
    EXPECT_EQ(HostOf(first_).WriteLimitOf(kGroup) != 0, slowed) << debt;
  }
}

}  // namespace
}  // namespace kvd::sim
