// Interleavings of two clusters that random faults reach too rarely.
#include "gtest/gtest.h"
#include "server/controller/standby/standby_role.h"
#include "tests/sim/scenarios/scenario_world.h"
#include "tests/sim/standby/site.h"

namespace kvd::sim {
namespace {

// Delays the rows of moves after their source has read them.
class HeldRows {
 public:
  explicit HeldRows(World* world) {
    for (const auto& [id, store] : world->stores()) {
      auto& handler = world->network().endpoints[id.value()].on_store_request;
      handler = [this, next = handler](const auto& request, const node::StoreDone& done) {
        if (released_ || !request.has_fetch()) return next(request, done);
        next(request, [this, done](const auto& rows) { held_.emplace_back([=] { done(rows); }); });
      };
    }
  }
  bool empty() const { return held_.empty(); }
  void Release() {
    released_ = true;
    for (const auto& deliver : held_) deliver();
  }

 private:
  bool released_ = false;
  std::vector<std::function<void()>> held_;
};

TEST(StandbyScenario, AMoveBringsBackNoDiscardedVersion) {
  StandbyReport report;
  WorldOptions options{.clients = 0, .retention = std::chrono::minutes(10)};
  Site primary(options, &report);
  options.seed = 2;
  options.scheduler = &primary.world().scheduler();
  Site standby(options, &report);
  standby.Connect(&primary, Duration::zero());
  World& world = standby.world();
  world.Elapse(std::chrono::seconds(10));
  world.Settle();
  Asker asker(&world, 2000, 3);
  ASSERT_TRUE(asker.Put("discarded", "1").ok());

  HeldRows rows(&world);
  const auto shard = world.state()->shards().At("discarded")->second;
  const GroupId target(shard.group == GroupId(2) ? 3 : 2);
  const auto move = world.ControlNow(
      shardctrler::OpenCommand(shardctrler::MoveOf(shard.id.value(), target.value())));
  ASSERT_TRUE(move.ok()) << move.status();
  ASSERT_TRUE(world.Await([&] { return !rows.empty(); }));

  v1::ChangeStandbyRequest request;
  request.mutable_follow()->set_discard(true);
  request.mutable_follow()->set_discard_cluster_id(kCluster.value());
  request.mutable_follow()->add_addresses(primary.PeerAddresses().front());
  request.mutable_follow()->set_history_percent(100);
  ASSERT_EQ(standby.Ask(request).status(), absl::OkStatus());
  auto hides = [&] { return world.Leader()->node().standby()->record().role().hidden_upto() != 0; };
  ASSERT_TRUE(world.Await(hides));
  world.Await([&] { return !hides(); }, std::chrono::seconds(1));
  rows.Release();
  ASSERT_TRUE(
      world.Await([&] { return world.state()->shards().At("discarded")->second.group == target; }));
  ASSERT_TRUE(world.Await([&] { return !hides(); }));
  EXPECT_FALSE(standby.Stored().versions().contains("discarded"));
}

}  // namespace
}  // namespace kvd::sim
