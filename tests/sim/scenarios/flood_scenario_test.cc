// One client asks without end. The others are served as before, and no group loses its leader.
#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/scenarios/busy_store.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

constexpr Node kFlooder = 3000;

// Three stores of which requests take time, and clients with connections of their own.
class Flood : public testing::Test {
 protected:
  void Begin(const BusyOptions& options = {}) {
    world_ = std::make_unique<ScenarioWorld>(Layout{.seed = 1});
    for (uint64_t id : {1, 2, 3}) {
      stores_[id] = std::make_unique<BusyStore>(&world_->scheduler(), &world_->network(),
                                                &world_->store(id), options);
    }
    ASSERT_TRUE(world_->asker().Put("a", "before").ok());
    ASSERT_TRUE(world_->asker().Put("z", "before").ok());
    terms_ = Terms();
  }
  void TearDown() override {
    for (auto& [id, store] : stores_) {
      EXPECT_TRUE(world_->Await([&queue = store->queue()] { return queue.idle(); }))
          << "a reservation was not returned";
    }
    for (auto& [id, store] : stores_) store->queue().Clear();
    world_.reset();
  }
  std::map<GroupId, Term> Terms() {
    std::map<GroupId, Term> terms;
    for (uint64_t id : {1, 2, 3}) {
      raft::HostSet& host = *world_->store(id).process().host;
      for (GroupId group : host.groups())
        terms[group] = std::max(terms[group], host.core(group).term());
    }
    return terms;
  }

  // `count` requests at once, without regard to what the store can take: over one connection.
  void Ask(uint64_t store, int count, const std::function<service::RequestItem(int)>& item) {
    for (int i = 0; i < count; ++i) {
      world_->network().Carry(kFlooder, store, false, [this, store, request = item(i)] {
        stores_[store]->Ask("the flood", request, [this](const service::ResponseItem& answer) {
          answer.has_error() ? ++failed_ : ++answered_;
        });
      });
    }
  }
  // Another client puts and gets meanwhile, in both groups: the longest that a call took.
  Duration LongestCall() {
    Duration longest{};
    for (int i = 0; i < 20; ++i) {
      std::string key = absl::StrCat(i % 2 == 0 ? "a" : "z", i % 10);
      std::string value = absl::StrCat("value ", i);
      auto began = world_->scheduler().now();
      absl::Status put = world_->asker().Put(key, value);
      EXPECT_TRUE(put.ok()) << put << " " << key;
      auto written = world_->scheduler().now();
      EXPECT_EQ(world_->asker().Get(key).value_or("none"), value);
      longest = std::max({longest, written - began, world_->scheduler().now() - written});
    }
    return longest;
  }
  uint64_t LeaderOfA() { return world_->Leader(world_->OwnerOf("a"))->id().value(); }

  std::unique_ptr<ScenarioWorld> world_;
  std::map<uint64_t, std::unique_ptr<BusyStore>> stores_;
  std::map<GroupId, Term> terms_;
  int answered_ = 0;
  int failed_ = 0;
};

service::RequestItem PutOf(int i) {
  service::RequestItem item;
  item.mutable_put()->set_key(absl::StrCat("burst ", i));
  item.mutable_put()->set_value("value");
  return item;
}

// Requests under way of one connection take about 50 ms, and those before a call may be as many.
constexpr Duration kBound = milliseconds(200);

TEST_F(Flood, PutsOfOneConnectionLeaveTheOthersServed) {
  Begin();
  Ask(LeaderOfA(), 20'000, PutOf);
  EXPECT_LT(LongestCall(), kBound);
  EXPECT_LT(answered_, 20'000) << "the flood lasted as long as that";
  EXPECT_TRUE(world_->Await([&] { return answered_ + failed_ == 20'000; }));
  EXPECT_EQ(failed_, 0);
  EXPECT_EQ(Terms(), terms_) << "no elections";
}

TEST_F(Flood, PassedOnToAnotherStoreItDoesNeither) {
  Begin();
  Ask(LeaderOfA() % 3 + 1, 20'000, PutOf);
  EXPECT_LT(LongestCall(), kBound);
  EXPECT_TRUE(world_->Await([&] { return answered_ + failed_ == 20'000; }));
  EXPECT_EQ(failed_, 0);
  EXPECT_EQ(Terms(), terms_) << "no elections";
}

TEST_F(Flood, LargeReadsAtAllStoresWaitForMemoryAndSucceed) {
  constexpr size_t kValueBytes = 256 << 10, kPoolBytes = 8 * kValueBytes;
  Begin({.queue = {.working_bytes = kPoolBytes}});
  for (const char* key : {"big", "zz"})
    ASSERT_TRUE(world_->asker().Put(key, std::string(kValueBytes, 'v')).ok());
  for (uint64_t store : {1, 2, 3}) {
    Ask(store, 400, [](int i) {
      service::RequestItem item;
      item.mutable_scan()->mutable_range()->set_start(i % 2 == 0 ? "big" : "zz");
      item.mutable_scan()->set_limit(1);
      return item;
    });
  }
  EXPECT_LT(LongestCall(), kBound);
  size_t peak = 0;
  EXPECT_TRUE(world_->Await([&] {
    for (auto& [id, store] : stores_) peak = std::max(peak, store->queue().memory_bytes());
    return answered_ + failed_ == 1200;
  }));
  EXPECT_EQ(failed_, 0);
  EXPECT_GT(peak, kValueBytes);
  EXPECT_LT(peak, kPoolBytes + 2 * kValueBytes);
  EXPECT_EQ(Terms(), terms_);
}

TEST_F(Flood, LargeReadsThatHaveWaitedForTheLogContinueInTurns) {
  Begin();
  ASSERT_TRUE(world_->asker().Put("big", std::string(256 << 10, 'v')).ok());
  Ask(LeaderOfA(), 4'000, [](int i) {
    service::RequestItem get;
    get.mutable_get()->set_key("big");
    return i % 4 == 0 ? get : PutOf(i);
  });
  EXPECT_TRUE(world_->Await([&] { return answered_ + failed_ == 4'000; }));
  EXPECT_EQ(failed_, 0);
  const BusyStore::DelayedReads& delayed = stores_[LeaderOfA()]->delayed_reads();
  EXPECT_GT(delayed.in_turns, 0);
  EXPECT_LE(delayed.outside_turns, 1) << "only the first response has an unknown size";
}

// The same flood without turns: to show that this world knows what it is about. All groups of the
// released version lost their leaders so.
TEST_F(Flood, WithoutTurnsLeadersAreLost) {
  Begin({.request = milliseconds(1), .in_turns = false});
  Ask(LeaderOfA(), 3'000, PutOf);
  world_->Elapse(seconds(4));
  EXPECT_NE(Terms(), terms_);
}

TEST_F(Flood, WithTurnsTheyStay) {
  Begin({.request = milliseconds(1)});
  Ask(LeaderOfA(), 3'000, PutOf);
  EXPECT_TRUE(world_->Await([&] { return answered_ + failed_ == 3'000; }));
  EXPECT_EQ(failed_, 0);
  EXPECT_EQ(Terms(), terms_);
}

TEST_F(Flood, SmallWritesToLargeValuesAreAppliedInShortTurns) {
  constexpr int kKeys = 32;
  constexpr size_t kValueBytes = 1 << 20;
  Begin();
  for (int i = 0; i < kKeys; ++i)
    ASSERT_TRUE(world_->asker().Put(absl::StrCat("big", i), std::string(kValueBytes, 'v')).ok());
  ASSERT_EQ(world_->store(1).node().identity().version, kProgramClusterVersion);
  std::map<uint64_t, size_t> bytes_by_turn;
  world_->on_applied = [&](GroupId, const raft::Entry&, const shard::CommandResult& result) {
    if (result.position == 0)
      bytes_by_turn[world_->scheduler().events()] += Attempt::Current()->bytes();
  };
  shard::DataGroup& group = *world_->Leader(GroupId(2))->node().groups().Find(GroupId(2))->group;
  for (auto type : {shard::Operation::Type::kAppend, shard::Operation::Type::kDelete}) {
    int done = 0;
    for (int i = 0; i < kKeys; ++i) {
      shard::Command write;
      write.operations.push_back({.type = type, .key = absl::StrCat("big", i)});
      group.Submit(write, [&](const auto& result) {
        const shard::OperationResult& item = result.value().items.at(0);
        EXPECT_TRUE(item.length == kValueBytes || item.existed);
        ++done;
      });
    }
    ASSERT_TRUE(world_->Await([&] { return done == kKeys; }));
  }
  world_->on_applied = nullptr;
  size_t most =
      std::ranges::max_element(bytes_by_turn, {}, [](auto turn) { return turn.second; })->second;
  EXPECT_GE(most, kValueBytes);
  EXPECT_LE(most, 2 * shard::DataGroupOptions().apply_read_bytes_max + kValueBytes);
  EXPECT_GT(world_->report().writes_batched, 30u);
}

}  // namespace
}  // namespace kvd::sim
