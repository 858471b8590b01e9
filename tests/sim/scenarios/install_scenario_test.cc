// A store that takes a group's state in, on a disk that takes its time.
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

class Installation : public testing::Test {
 protected:
  const raft::Core& CoreOf(GroupId group, NodeStore& store) {
    return store.process().host->core(group);
  }
  bool Installs(GroupId group, NodeStore& store) {
    const node::LocalGroup* local = store.process().groups->Find(group);
    return local != nullptr && local->group->installing();
  }
  bool Lead(ScenarioWorld& world, GroupId group, NodeStore& store) {
    NodeStore* leader = world.Leader(group);
    ReplicaId target = CoreOf(group, store).id();
    // A transfer comes to nothing if the other one has not caught up within an election timeout.
    for (int attempt = 0; attempt < 5; ++attempt) {
      leader->process().loop->Post(
          [=] { (void)leader->process().host->TransferLeadership(group, target); });
      if (world.Await([&] { return world.Leader(group) == &store; }, seconds(2))) return true;
    }
    return false;
  }
};

// Both groups have a replica on each of three stores, and each store one loop.
TEST_F(Installation, OtherGroupsAreServedMeanwhile) {
  // In half of the seeds logs are cut soon: then who was away needs the state.
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    ScenarioWorld world(Layout{.seed = seed});
    GroupId written = world.OwnerOf("a");
    GroupId other = world.OwnerOf("p");
    ASSERT_NE(written, other);
    uint64_t away_id = world.Leader(written)->id().value() % 3 + 1;
    Index held = CoreOf(written, world.store(away_id)).log().last_index();
    Index other_held = CoreOf(other, world.store(away_id)).log().last_index();
    world.Crash({away_id});
    ASSERT_TRUE(world.Fill("a", 100).ok());
    world.Elapse(seconds(3));
    if (CoreOf(written, *world.Leader(written)).log().retained_start() <= held) continue;
    if (CoreOf(other, *world.Leader(other)).log().retained_start() > other_held) continue;
    world.StartAll();
    NodeStore& away = world.store(away_id);
    SimWorker& installer = away.process().snapshot_workers->installer;
    installer.Hold();
    ASSERT_TRUE(world.Await([&] { return Installs(written, away); }));
    ASSERT_TRUE(Lead(world, other, away));
    EXPECT_TRUE(world.Fill("p", 20).ok());
    EXPECT_EQ(world.Leader(other), &away);
    // For longer than a sender waits for a replica that does not answer.
    world.Elapse(seconds(10));
    EXPECT_TRUE(world.Fill("b", 5).ok()) << "the other two are enough";
    EXPECT_TRUE(Installs(written, away));
    installer.GoOn();
    EXPECT_TRUE(world.Await([&] {
      return !Installs(written, away) && CoreOf(written, away).applied_index() ==
                                             CoreOf(written, *world.Leader(written)).commit_index();
    }));
    EXPECT_EQ(away.process().host->counters().snapshots_installed, 1u);
    return world.Finish();
  }
  FAIL() << "no seed cut its log";
}

}  // namespace
}  // namespace kvd::sim
