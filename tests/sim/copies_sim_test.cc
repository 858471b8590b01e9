// A store on an old copy of its disks gives its replicas up before anything that it says counts; a
// replica that the controller disowns is kept for a day. In virtual time.
#include <functional>
#include <optional>
#include <utility>

#include "gtest/gtest.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

WorldOptions Calm() {
  WorldOptions options;
  options.faults = options.operations = false;
  return options;
}

TEST(OldCopy, ComesBackAsALostReplica) {
  World world(Calm());
  world.StartClients(2);
  world.Settle();
  NodeStore& store = world.store(3);
  NodeStore::Copy yesterday = store.TakeCopy();
  world.Elapse(std::chrono::seconds(10));
  store.PutBack(yesterday);
  store.Start();
  EXPECT_TRUE(world.Await([&] { return store.lost(); })) << "it runs on as if nothing was missing";
  world.Settle();
  world.StopClients();
  world.Check();
  EXPECT_EQ(world.StoresThere(), 3u);
}

WorldOptions CalmByHand() {
  WorldOptions options = Calm();
  options.by_hand = true;
  return options;
}

class OldCopyOfStore3 : public testing::Test {
 protected:
  void SetUp() override {
    world_.StartClients(2);
    world_.Settle();
    NodeStore::Copy yesterday = store().TakeCopy();
    world_.Elapse(std::chrono::seconds(10));
    store().PutBack(yesterday);
    world_.Elapse(std::chrono::seconds(3));
  }
  NodeStore& store() { return world_.store(3); }
  // Store 1 does not hear the copy, and store 2 knows nothing against it.
  void SilenceObjections() {
    world_.network().Cut(3, 1);
    world_.store(2).node().copies()->Remember({{StoreId(3), {}}});
  }
  bool HoldsBack(uint64_t from) {
    RunsLoop on_its_loop(store().process().loop.get());
    return store().node().copies()->HoldsBack(StoreId(from));
  }

  World world_{Calm()};
};

TEST_F(OldCopyOfStore3, TakesNothingFromAPeerThatHasNotAnswered) {
  SilenceObjections();
  store().Start();
  EXPECT_TRUE(world_.Await([&] { return !HoldsBack(2); }, std::chrono::seconds(5)));
  EXPECT_TRUE(HoldsBack(1));
}

TEST_F(OldCopyOfStore3, TakesNothingOnceItHasHeardOfLaterData) {
  store().Start();
  world_.Elapse(std::chrono::seconds(1));
  SilenceObjections();
  world_.Elapse(std::chrono::seconds(20));
  EXPECT_TRUE(HoldsBack(1));
  EXPECT_TRUE(HoldsBack(2));
  world_.network().MendAll();
  EXPECT_TRUE(world_.Await([&] { return store().lost(); }));
}

// The controller disowns a store's replica of a group.
class SetAside : public testing::Test {
 protected:
  void SetUp() override {
    world_.Settle();
    replica_ = groups().ReplicaOf(kGroup);
    ASSERT_TRUE(replica_);
    EXPECT_EQ(Ask([&](const auto& done) { groups().Disown(kGroup, replica_, done); }),
              absl::OkStatus());
  }
  node::Groups& groups() { return store_.node().groups(); }
  bool IsAside() { return groups().aside().contains(kGroup); }
  // What the groups answer, asked on their loop.
  absl::Status Ask(const std::function<void(node::Groups::Done)>& ask) {
    std::optional<absl::Status> answer;
    store_.process().loop->Post([&] { ask([&](const absl::Status& told) { answer = told; }); });
    EXPECT_TRUE(world_.Await([&] { return answer.has_value(); }));
    return answer.value_or(absl::UnknownError("no answer"));
  }

  static constexpr GroupId kGroup{2};
  World world_{CalmByHand()};
  NodeStore& store_ = world_.store(1);
  ReplicaId replica_;
};

TEST_F(SetAside, ADisownedReplicaIsKeptForADay) {
  EXPECT_TRUE(IsAside());
  EXPECT_EQ(groups().Find(kGroup), nullptr);
  store_.Crash();
  store_.Start();
  EXPECT_TRUE(IsAside());
  EXPECT_EQ(groups().Find(kGroup), nullptr);
  EXPECT_FALSE(store_.log_disk().groups.at(kGroup).record.removed);
  store_.process().loop->set_wall_offset_ms(int64_t{25} * 3600 * 1000);
  EXPECT_TRUE(world_.Await([&] { return store_.log_disk().groups.at(kGroup).record.removed; }));
  EXPECT_FALSE(IsAside());
}

// A replica that came in the old one's place while the disk still said "aside" was not started next
// time.
TEST_F(SetAside, AReplicaInItsPlaceWaitsUntilTheDiskKnows) {
  auto create = [&](const auto& done) {
    groups().Create(kGroup, ReplicaId(replica_.value() + 100), {}, done);
  };
  auto works = std::exchange(groups().keep_aside, [](const auto&) {
    return absl::UnavailableError("the disk does not answer");
  });
  EXPECT_TRUE(absl::IsUnavailable(Ask(create)));
  EXPECT_TRUE(IsAside());
  groups().keep_aside = works;
  EXPECT_EQ(Ask(create), absl::OkStatus());
  store_.Crash();
  store_.Start();
  EXPECT_NE(groups().Find(kGroup), nullptr);
}

}  // namespace
}  // namespace kvd::sim
