// Conflicting writes over several groups make progress, in simulated time.
#include <iostream>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_session.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

class ContentionScenario : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr Node kClient = 3000;

  // The keys "a", "k" and "t" are in three groups.
  ContentionScenario()
      : world_(Layout{
            .seed = GetParam(), .groups = {{1, 2, 3}, {1, 2, 3}, {1, 2, 3}}, .cuts = {"h", "p"}}),
        loop_(&world_.scheduler(), 1.0, 0),
        caller_(&world_.network(), &loop_, kClient),
        session_(&loop_, &caller_, {.addresses = SessionOptionsFor(3).addresses}) {
    for (const char* key : {"a", "k", "t"}) EXPECT_TRUE(world_.asker().Put(key, "0").ok());
  }

  static client::RequestItem Increments(const std::vector<std::string>& keys) {
    client::RequestItem item;
    for (const std::string& key : keys) {
      v1::BatchOperation* operation = item.mutable_batch()->add_operations();
      operation->set_key(key);
      operation->mutable_increment()->set_delta(1);
    }
    return item;
  }

  // With `repeats`, until stopping_ is set.
  void Increment(const std::vector<std::string>& keys, bool repeats = false) {
    ++pending_;
    loop_.Post([=, this] {
      session_.Submit(Increments(keys), loop_.Now() + std::chrono::seconds(30),
                      [=, this](const auto& response) {
                        EXPECT_TRUE(response.ok()) << response.status();
                        --pending_;
                        if (repeats && !stopping_) Increment(keys, true);
                      });
    });
  }

  void AwaitAll() {
    stopping_ = true;
    EXPECT_TRUE(world_.Await([this] { return pending_ == 0; }, std::chrono::seconds(40)));
  }

  uint64_t EntriesOf(const std::string& key) {
    GroupId id = world_.OwnerOf(key);
    return world_.Leader(id)->node().groups().Find(id)->group->applied().index.value();
  }

  // Reads the three keys, works for a while, and commits if they are unchanged.
  bool TrySlowTransaction(uint64_t reservation) {
    client::RequestItem commit = Increments({"b"});
    for (const char* key : {"a", "k", "t"}) {
      v1::Condition* condition = commit.mutable_batch()->add_conditions();
      condition->set_key(key);
      condition->set_value_equals(world_.asker().Get(key).value());
    }
    world_.Elapse(milliseconds(200));
    commit.mutable_batch()->mutable_reservation()->set_id(reservation);
    commit.mutable_batch()->mutable_reservation()->set_duration_ms(reservation != 0 ? 1000 : 0);
    return world_.asker().Ask(commit, std::chrono::seconds(10)).value().batch().conditions_held();
  }

  ScenarioWorld world_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  int pending_ = 0;
  bool stopping_ = false;
};

TEST_P(ContentionScenario, WritesToAHotCounterQueueInsteadOfRestarting) {
  uint64_t before = EntriesOf("t");
  for (int i = 0; i < 300; ++i) Increment({absl::StrCat(i % 2 == 0 ? "a" : "k", i), "t"});
  AwaitAll();
  EXPECT_EQ(world_.asker().Get("t").value_or(""), "300");
  EXPECT_LT(EntriesOf("t") - before, 3U * 300) << "each needs a prepare and a resolve step";
  world_.Finish();
}

TEST_P(ContentionScenario, OppositeKeyOrdersDoNotDeadlock) {
  std::vector<std::string> keys = {"a", "k", "t"};
  for (int i = 0; i < 90; ++i, std::next_permutation(keys.begin(), keys.end())) Increment(keys);
  AwaitAll();
  for (const std::string& key : keys) EXPECT_EQ(world_.asker().Get(key).value_or(""), "90");
  world_.Finish();
}

TEST_P(ContentionScenario, AnEndlessQueueAdmitsReadsPlainWritesAndAMove) {
  for (int i = 0; i < 20; ++i) Increment({absl::StrCat("a", i), "t"}, /*repeats=*/true);
  for (int i = 0; i < 5; ++i) {
    world_.Elapse(milliseconds(100));
    EXPECT_EQ(world_.asker().Get("t", std::chrono::seconds(1)).status(), absl::OkStatus());
    EXPECT_EQ(world_.asker().Put("t", "0", std::chrono::seconds(1)), absl::OkStatus());
  }
  shardctrler::Operation move;
  move.kind = shardctrler::OperationKind::kMove;
  move.shard = world_.ShardAt("t");
  move.to = world_.OwnerOf("k");
  EXPECT_TRUE(world_.Carry(move));
  AwaitAll();
  world_.Finish();
}

TEST_P(ContentionScenario, AReservationEndsStarvationAndExpires) {
  Increment({"a"}, /*repeats=*/true);
  Increment({"k"}, /*repeats=*/true);
  Increment({"k1", "t"}, /*repeats=*/true);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(TrySlowTransaction(0));
  EXPECT_FALSE(TrySlowTransaction(7));
  EXPECT_TRUE(TrySlowTransaction(7) || TrySlowTransaction(7));
  EXPECT_FALSE(TrySlowTransaction(8));
  // Reordered appends can delay replication by several heartbeats, which is not under test.
  world_.network().faults = {.delay_min = milliseconds(1), .delay_max = milliseconds(1)};
  world_.Elapse(milliseconds(1100));
  EXPECT_EQ(world_.asker().Put("k", "0", milliseconds(300)), absl::OkStatus());
  AwaitAll();
  world_.Finish();
}

INSTANTIATE_TEST_SUITE_P(Seeds, ContentionScenario, testing::Range<uint64_t>(1, 33));

class ContentionTime : public ContentionScenario {
 protected:
  // Messages take 1 ms and arrive in order, as on a TCP connection.
  ContentionTime() {
    world_.network().faults = {.delay_min = milliseconds(1), .delay_max = milliseconds(1)};
  }

  // Runs 1,000 concurrent transactions, each on its own key and on a counter in another group.
  // Returns the simulated milliseconds until the last one has committed.
  int64_t Burst(bool shared, bool counter_first) {
    MonotonicTime began = world_.scheduler().now();
    for (int i = 0; i < 1000; ++i) {
      std::vector<std::string> keys = {absl::StrCat("a", i), shared ? "t" : absl::StrCat("t", i)};
      if (counter_first) std::swap(keys[0], keys[1]);
      Increment(keys);
    }
    AwaitAll();
    int64_t took = (world_.scheduler().now() - began) / milliseconds(1);
    std::cout << took << " simulated ms with " << (shared ? "one counter\n" : "1,000 counters\n");
    // Otherwise the last ones would reach the SDK's default deadline with an unknown outcome.
    EXPECT_LE(took, 10'000);
    return took;
  }
};

// The SDKs name the counter first.
TEST_P(ContentionTime, AHotCounterTakesAtMostFiveTimesAsLongAsDistinctOnes) {
  int64_t distinct = Burst(/*shared=*/false, /*counter_first=*/true);
  EXPECT_LE(Burst(/*shared=*/true, /*counter_first=*/true), 5 * distinct);
  EXPECT_EQ(world_.asker().Get("t").value_or(""), "1000");
}

// If a client names the counter last, each transaction must lock it.
TEST_P(ContentionTime, ABurstThatLocksAHotCounterCommitsWithinTheDefaultDeadline) {
  Burst(/*shared=*/true, /*counter_first=*/false);
  EXPECT_EQ(world_.asker().Get("t").value_or(""), "1000");
}

INSTANTIATE_TEST_SUITE_P(Seeds, ContentionTime, testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace kvd::sim
