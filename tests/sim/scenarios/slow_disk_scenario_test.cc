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
    ASSERT_FALSE(answer->has_value());
    asked.process().disk_reader->Release();
    ASSERT_TRUE(world.Await([&] { return answer->has_value(); }));
    EXPECT_EQ((*answer)->get().version().value(), "since") << (*answer)->ShortDebugString();
    world.Finish();
  }
}

}  // namespace
}  // namespace kvd::sim
