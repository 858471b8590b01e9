// Requests that wait for a slow disk while the cluster changes around them.
#include <string>

#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

// Groups 2 and 3, each on stores of its own; keys a... are in group 2.
Layout Apart(uint64_t seed) {
  return {.seed = seed, .stores = 9, .groups = {{4, 5, 6}, {7, 8, 9}}, .cuts = {"m"}};
}

bool HasVersions(NodeStore& store, GroupId group) {
  auto [begin, end] = storage::VersionBounds(group, KeyRange());
  auto first = store.engine().contents().lower_bound(begin);
  return first != store.engine().contents().end() && first->first < end;
}

// While the disk reads, the key's shard moves to another group and is dropped by the one that was
// asked.
TEST(SlowDisk, AGetThatWaitedIsAnsweredByWhoHasTheKeyThen) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    ScenarioWorld world(Apart(seed));
    ASSERT_TRUE(world.asker().Put("a", "before").ok());
    NodeStore& asked = *world.Leader(GroupId(2));
    asked.node().groups().Find(GroupId(2))->group->ResizeRowCache(0);
    asked.engine().SetCold(1);
    auto answer = std::make_shared<std::optional<service::ResponseItem>>();
    asked.process().loop->Post([&asked, answer] {
      asked.process().disk_reader->HoldNext();
      service::RequestItem get;
      get.mutable_get()->mutable_header();
      get.mutable_get()->set_key("a");
      asked.node().dispatcher().Execute(get, [answer](const auto& item) { *answer = item; });
    });
    ASSERT_TRUE(world.Await([&] { return asked.process().disk_reader->holds(); }));
    ASSERT_TRUE(world.Carry(shardctrler::MoveOf(world.ShardAt("a").value(), 3)));
    ASSERT_TRUE(world.Await([&] { return !HasVersions(asked, GroupId(2)); }));
    ASSERT_TRUE(world.asker().Put("a", "since").ok());
    // With an outdated map, the store would return a retriable error instead.
    ASSERT_TRUE(world.Await([&] { return asked.node().routing().Find("a")->group == GroupId(3); }));
    ASSERT_FALSE(answer->has_value());
    asked.process().disk_reader->Release();
    ASSERT_TRUE(world.Await([&] { return answer->has_value(); }));
    EXPECT_EQ((*answer)->get().version().value(), "since") << (*answer)->ShortDebugString();
    world.Finish();
  }
}

class DiskPause : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr GroupId kData{2};

  DiskPause() : world_(Layout{.seed = GetParam(), .groups = {{1, 2, 3}}, .cuts = {}}) {
    world_.Elapse(std::chrono::seconds(5));
    EXPECT_TRUE(world_.asker().Put("k", "before").ok());
    leader_ = Host(1).LeaderStore(kData).value();
    term_ = Host(leader_).core(kData).term();
  }

  raft::HostSet& Host(uint64_t store) { return *world_.store(store).process().host; }

  // Twenty times, pauses the disks for two seconds during a put.
  void PauseRepeatedly(const std::vector<uint64_t>& stores) {
    for (int i = 0; i < 20; ++i) {
      for (uint64_t id : stores) world_.store(id).PauseDisk(true);
      world_.scheduler().After(std::chrono::seconds(2), [this, stores] {
        for (uint64_t id : stores) world_.store(id).PauseDisk(false);
      });
      EXPECT_EQ(world_.asker().Put("k", std::to_string(i)), absl::OkStatus());
      world_.Elapse(milliseconds(2500));
    }
  }

  uint64_t UnplannedElections() {
    uint64_t elections = 0;
    for (uint64_t id : {1, 2, 3})
      elections += Host(id).counters().elections_won - Host(id).counters().transfers_received;
    return elections;
  }

  ScenarioWorld world_;
  uint64_t leader_ = 0;
  Term term_;
};

TEST_P(DiskPause, OfAllStoresCausesNoElection) {
  PauseRepeatedly({1, 2, 3});
  EXPECT_EQ(Host(leader_).core(kData).term(), term_);
  world_.Finish();
}

TEST_P(DiskPause, OfAFollowerCausesNoElection) {
  PauseRepeatedly({leader_ % 3 + 1});
  EXPECT_EQ(Host(leader_).core(kData).term(), term_);
  world_.Finish();
}

TEST_P(DiskPause, OfTheLeaderEndsInAHandover) {
  uint64_t elections = UnplannedElections();
  world_.store(leader_).PauseDisk(true);
  for (int i = 0; i < 30; ++i) {
    ASSERT_EQ(world_.asker().Put("k", std::to_string(i), std::chrono::seconds(2)),
              absl::OkStatus());
    EXPECT_EQ(world_.asker().Get("k", std::chrono::seconds(2)).value_or(""), std::to_string(i));
    world_.Elapse(milliseconds(500));
  }
  EXPECT_FALSE(Host(leader_).core(kData).IsLeader());
  EXPECT_EQ(UnplannedElections(), elections);
  EXPECT_TRUE(world_.Leader()->node().controller()->load().IsSlow(StoreId(leader_)));
  world_.store(leader_).PauseDisk(false);
  world_.Finish();
}

INSTANTIATE_TEST_SUITE_P(Seeds, DiskPause, testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace kvd::sim
