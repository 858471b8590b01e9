// Stores that are started again at other addresses.
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

// Every store knows where each of them is, and has reported to the controller.
bool AllFound(ScenarioWorld* world) {
  NodeStore* leader = world->Leader();
  if (leader == nullptr) return false;
  for (auto& [id, store] : world->stores()) {
    if (!leader->node().controller()->HasHeardOf(id)) return false;
    for (auto& [other, there] : world->stores()) {
      if (store->node().routing().AddressOf(other) != there->address()) return false;
    }
  }
  return true;
}

void Move(ScenarioWorld* world, const std::vector<uint64_t>& ids, Node by) {
  std::vector<std::string> seeds;
  seeds.reserve(ids.size());
  for (uint64_t id : ids) seeds.push_back(AddressOf(id + by));
  world->Crash(ids);
  for (uint64_t id : ids) world->store(id).MoveTo(id + by, seeds);
  for (uint64_t id : ids) {
    world->store(id).Start();
    world->Elapse(milliseconds(world->scheduler().random().Below(300)));
  }
}

// A store heard the new address of the controller's leader, and then took the old one from the
// controller's records.
TEST(Moved, AllAtOnceFindEachOther) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    ScenarioWorld world(Layout{.seed = seed});
    for (Node by : {100, 200}) {
      Move(&world, {1, 2, 3}, by);
      ASSERT_TRUE(world.Await([&] { return AllFound(&world); }, std::chrono::seconds(5)))
          << seed << ": " << world.Describe();
    }
  }
}

// Some of them not for long enough at one address for the controller to record it.
TEST(Moved, AgainAndAgain) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    ScenarioWorld world(Layout{.seed = seed});
    Random& random = world.scheduler().random();
    for (Node by = 100; by <= 800; by += 100) {
      Move(&world, {1, 2, 3}, by);
      world.Elapse(milliseconds(random.Below(random.Chance(0.5) ? 3000 : 300)));
    }
    ASSERT_TRUE(world.Await([&] { return AllFound(&world); }, std::chrono::seconds(10)))
        << seed << ": " << world.Describe();
  }
}

// The only store that it knows of has lost its disk, and is another one now.
TEST(Moved, AStoreThatWasAwayAsksWhoeverIsWhereTheControllerWas) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    ScenarioWorld world(
        {.seed = seed, .stores = 2, .controllers = {1}, .groups = {{1}}, .cuts = {}});
    world.Crash({2});
    for (int i = 0; i < 3; ++i) world.AddStore();
    ASSERT_TRUE(world.Await([&] { return world.state()->stores().size() == 5; }));
    for (GroupId group : {shardctrler::kControllerGroup, shardctrler::kControllerGroup + 1}) {
      uint64_t before = world.state()->FindGroup(group)->replicas[0].id.value();
      ASSERT_TRUE(world.Carry(shardctrler::ChangeOf(group.value(), {3, 4, 5}, {before})));
    }
    world.LoseDisk(StoreId(1), World::Loss::kBack);
    ASSERT_TRUE(world.Await([&] { return world.stores().size() == 6; })) << seed;
    world.store(2).Start();
    EXPECT_TRUE(world.Await([&] { return world.store(2).node().reported(); }))
        << seed << ": " << world.Describe();
  }
}

}  // namespace
}  // namespace kvd::sim
