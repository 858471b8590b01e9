// The real scheduler with its default settings on 30 stores of 2 TB, whose copies take simulated
// time. Prints the duration of each operation.
#include <algorithm>
#include <iostream>

#include "gtest/gtest.h"
#include "tests/shardctrler/large_cluster.h"

namespace kvd::shardctrler {
namespace {

class RecoveryTimes : public testing::Test {
 protected:
  // A store at half load sends, and receives, at most at these rates:
  // docs/performance/endurance.md.
  static constexpr double kRepairBytesPerSecond = 33 << 20;
  static constexpr double kBalanceBytesPerSecond = 24 << 20;
  static constexpr int kCatchUpSeconds = 20;
  static constexpr int kTurnSeconds = 10;

  RecoveryTimes() {
    cluster_.may_advance = [this](OperationId id, const Operation& o) {
      return copied_[id] >= static_cast<double>(cluster_.load().Of(o.group).bytes);
    };
  }

  double CopyRate() const { return lost_ ? kRepairBytesPerSecond : kBalanceBytesPerSecond; }

  StoreId SenderOf(GroupId id) const {
    const std::vector<Replica>& replicas = cluster_.state().FindGroup(id)->replicas;
    StoreId leader = replicas[id.value() % replicas.size()].store;
    return leader != lost_ ? leader : replicas[(id.value() + 1) % replicas.size()].store;
  }

  // Returns whether an operation is open.
  bool Turn() {
    std::map<OperationId, std::pair<StoreId, StoreId>> copies;
    std::map<StoreId, int> sends, receives;
    for (const auto& [id, o] : cluster_.state().operations()) {
      if (!IsOpen(o.phase)) continue;
      auto [from, to] = copies[id] = {SenderOf(o.group), o.added.at(0).store};
      ++sends[from];
      ++receives[to];
      senders_.insert(from);
    }
    for (const auto& [id, stores] : copies) {
      copied_[id] +=
          kTurnSeconds * CopyRate() / std::max(sends[stores.first], receives[stores.second]);
    }
    seconds_ += kTurnSeconds;
    return cluster_.Turn(&effort_);
  }
  void Settle() {
    while (Turn()) ASSERT_LT(seconds_, 7 * 86'400);
  }
  // The time in which one store would have copied everything, over the simulated time.
  double Parallelism() const {
    return static_cast<double>(effort_.replica_bytes) / CopyRate() / seconds_;
  }
  void TearDown() override {
    EXPECT_EQ(effort_.moves, 0U);
    std::cout << seconds_ / 60 << " simulated minutes; " << effort_.ToString() << "\n";
  }

  LargeCluster cluster_{{.zones = 3,
                         .stores = 30,
                         .groups = 1'200,
                         .shards = 4'800,
                         .changes_at_once = 0,
                         .moves_at_once = 4,
                         .shard_bytes = 20'000'000'000'000 / 4'800,
                         .scheduled = true}};
  Effort effort_;
  StoreId lost_;
  int seconds_ = 0;
  std::map<OperationId, double> copied_;
  std::set<StoreId> senders_;
};

TEST_F(RecoveryTimes, ManyStoresRepairALostOne) {
  lost_ = StoreId(7);
  uint64_t bytes = cluster_.BytesOn(lost_);
  cluster_.SetSilence(lost_, std::chrono::hours(1));
  Settle();
  EXPECT_EQ(cluster_.BytesOn(lost_), 0U);
  EXPECT_LE(effort_.replica_bytes, bytes + bytes / 10);
  EXPECT_GE(senders_.size(), 15U);
  EXPECT_GT(Parallelism(), 5);
}

TEST_F(RecoveryTimes, ARollingRestartCopiesNothing) {
  for (StoreId store(1); store <= StoreId(30); ++store) {
    for (int second = kTurnSeconds; second <= 60 + kCatchUpSeconds; second += kTurnSeconds) {
      cluster_.SetSilence(store, std::chrono::seconds(second > 60 ? 0 : second));
      EXPECT_FALSE(Turn());
    }
  }
}

TEST_F(RecoveryTimes, DoublingCopiesLittleMoreThanTheNewStoresHold) {
  for (uint64_t zone = 0; zone < 3; ++zone) cluster_.Join(zone, 10);
  Settle();
  uint64_t bytes = 0;
  for (StoreId store(31); store <= StoreId(60); ++store) bytes += cluster_.BytesOn(store);
  EXPECT_NEAR(static_cast<double>(bytes), 30e12, 1e12);
  EXPECT_LE(effort_.replica_bytes, bytes + bytes / 10);
  EXPECT_GT(Parallelism(), 12);
}

}  // namespace
}  // namespace kvd::shardctrler
