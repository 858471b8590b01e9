// Operators of a simulated cluster drain, remove and replace at random, as kvctl lets them without
// force, while stores crash and come back: no group ends with fewer voters than the settings ask
// for, none loses its majority, and nothing that was written is lost.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using internal::v1::StoreRequest;
using shardctrler::StoreState;
using std::chrono::seconds;
using testing::HasSubstr;
using Store = v1::RoutingResponse::Store;

StoreRequest StateOf(uint64_t store, Store::State state, bool lost = false, bool force = false) {
  StoreRequest request;
  request.mutable_set_store_state()->set_store_id(store);
  request.mutable_set_store_state()->set_state(state);
  request.mutable_set_store_state()->set_lost(lost);
  request.mutable_set_store_state()->set_force(force);
  return request;
}

// As kvctl asks: again while the controller changes hands, or can't tell yet who answers.
absl::Status Ask(ScenarioWorld& world, const StoreRequest& request) {
  absl::Status status = absl::UnavailableError("not asked");
  for (int tries = 0; tries < 10 && absl::IsUnavailable(status); ++tries) {
    if (world.Await([&] { return world.state() != nullptr; }))
      status = world.Tell(*world.Leader(), request).status();
  }
  return status;
}

std::string Line(const absl::Status& status) { return std::string(status.message()); }

// The release d46fcbf accepted both: the first left every group with two replicas, the second took
// its majority away.
TEST(Operators, ASlipThatCostsReplicasIsRefused) {
  ScenarioWorld world(1, 3);
  ASSERT_TRUE(world.Fill("a", 20).ok());
  EXPECT_THAT(Line(Ask(world, StateOf(1, Store::DRAINING))),
              testing::AllOf(HasSubstr("would have 2 of 3 replicas"),
                             HasSubstr("kvctl store drain 1 --force")));
  world.Crash({2});
  EXPECT_THAT(Line(Ask(world, StateOf(3, Store::GONE, /*lost=*/true))),
              HasSubstr("store 3 is not lost: the controller's leader heard from it"));
  world.StartAll();
  EXPECT_EQ(world.state()->FindStore(StoreId(3))->state, StoreState::kServing);
  // An operator who means it is obeyed.
  ASSERT_TRUE(world.Await([&] { return world.state()->identity().version >= 2; }));
  absl::Status forced = Ask(world, StateOf(1, Store::DRAINING, false, /*force=*/true));
  EXPECT_TRUE(forced.ok()) << forced;
  world.Settle();
  EXPECT_FALSE(world.state()->HoldsReplica(StoreId(1)));
  EXPECT_TRUE(world.ReadFilled("a", 20).ok());
}

// Both are asked for before the first one is in the log: the second is judged by the first.
TEST(Operators, OfTwoDrainsAtOnceOneIsRefused) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    ScenarioWorld world(seed, 4);
    std::vector<absl::Status> answers;
    NodeStore* leader = world.Leader();
    leader->process().loop->Post([&] {
      for (uint64_t store : {2, 3}) {
        leader->node().Handle(StateOf(store, Store::DRAINING),
                              [&](const auto& told) { answers.push_back(told.status()); });
      }
    });
    ASSERT_TRUE(world.Await([&] { return answers.size() == 2; }));
    EXPECT_TRUE(answers[0].ok()) << answers[0];
    EXPECT_THAT(Line(answers[1]), HasSubstr("would have 2 of 3 replicas"));
    world.Settle();
    world.Finish();
  }
}

class Slips {
 public:
  explicit Slips(uint64_t seed) : random_(seed), world_(seed, 5) {}

  void Run() {
    ASSERT_TRUE(world_.Fill("a", 20).ok());
    world_.StartClients(2);
    for (int round = 0; round < 25; ++round) {
      DoSomething();
      world_.Elapse(milliseconds(random_.Between(10, 4000)));
      ExpectMajorities();
    }
    world_.StartAll();
    for (auto& [id, store] : world_.stores()) {
      if (!store->lost()) (void)Ask(world_, StateOf(id.value(), Store::SERVING));
    }
    world_.Finish();
    EXPECT_TRUE(world_.ReadFilled("a", 20).ok());
    size_t voters = shardctrler::VotersFor(3, world_.StoresThere());
    for (const auto& [id, group] : world_.state()->groups())
      EXPECT_GE(group.replicas.size(), voters) << world_.Describe();
  }
  int accepted() const { return accepted_; }
  int refused() const { return refused_; }

 private:
  uint64_t AnyStore() { return random_.Between(1, world_.stores().size()); }

  void DoSomething() {
    uint64_t id = AnyStore();
    NodeStore& store = world_.store(id);
    switch (random_.Below(8)) {
      case 0:
      case 1: return Note(Ask(world_, StateOf(id, Store::DRAINING)));
      case 2: return Note(Ask(world_, StateOf(id, Store::SERVING)));
      case 3: return Remove(id, /*lost=*/false);
      case 4: return Remove(id, /*lost=*/true);
      case 5: return Replace(id);
      case 6:
        // One at a time: two of three that crash are no operator's doing.
        world_.StartAll();
        if (!store.lost()) store.Crash();
        return;
      default: world_.StartAll();
    }
  }
  void Note(const absl::Status& status) { ++(status.ok() ? accepted_ : refused_); }
  void Remove(uint64_t id, bool lost) {
    absl::Status status = Ask(world_, StateOf(id, Store::GONE, lost));
    Note(status);
    // It ends for good.
    if (status.ok() && !world_.store(id).lost()) world_.store(id).Lose();
  }
  void Replace(uint64_t by) {
    if (!world_.Await([&] { return world_.state() != nullptr; })) return;
    auto group = std::next(world_.state()->groups().begin(),
                           static_cast<ptrdiff_t>(random_.Below(world_.state()->groups().size())));
    StoreRequest request;
    auto* change = request.mutable_begin()->mutable_change_replicas();
    change->set_group_id(group->first.value());
    const auto& replicas = group->second.replicas;
    change->add_remove_stores(replicas[random_.Below(replicas.size())].store.value());
    if (random_.Chance(0.6)) change->add_add_stores(by);
    Note(Ask(world_, request));
  }

  // Of each group, by whatever membership its leader goes.
  void ExpectMajorities() {
    if (!world_.Await([&] { return world_.state() != nullptr; })) return;
    for (const auto& [id, group] : world_.state()->groups()) {
      auto there = std::count_if(group.replicas.begin(), group.replicas.end(), [&](const auto& r) {
        return !world_.stores().at(r.store)->lost();
      });
      EXPECT_GT(2 * static_cast<size_t>(there), group.replicas.size()) << world_.Describe();
    }
  }

  Random random_;
  ScenarioWorld world_;
  int accepted_ = 0;
  int refused_ = 0;
};

TEST(Operators, NoSequenceOfSlipsCostsAGroupItsVoters) {
  int accepted = 0, refused = 0;
  for (uint64_t seed = 1; seed <= 15 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Slips slips(seed);
    slips.Run();
    accepted += slips.accepted();
    refused += slips.refused();
  }
  EXPECT_GE(accepted, 50);
  EXPECT_GE(refused, 50);
}

// A store that has restarted gets leaderships back. The setting arrives at each stage of that.
TEST(Operators, NoLeaderMovesAfterAutoBalanceIsTurnedOff) {
  int prevented = 0, moved = 0;
  for (uint64_t step = 0; step < 16; ++step) {
    SCOPED_TRACE(step);
    ScenarioWorld world(1 + step % 2, 3);
    world.Settle();
    NodeStore* restarted = nullptr;
    ASSERT_TRUE(world.Await([&] {
      for (auto& [id, store] : world.stores()) {
        if (world.Leads(*store) >= 1 && world.Leader() != store.get()) restarted = store.get();
      }
      return restarted != nullptr;
    }));
    world.Crash({restarted->id().value()});
    world.Elapse(seconds(12));
    world.StartAll();
    world.Elapse(milliseconds(250) * step);
    world.Do(shardctrler::SetCommand("auto-balance", 0));
    world.Elapse(milliseconds(200));  // for a transfer that a store has already begun
    const size_t leads = world.Leads(*restarted);
    ++(leads == 0 ? prevented : moved);
    world.Elapse(seconds(5));
    EXPECT_EQ(world.Leads(*restarted), leads) << world.Describe();
  }
  EXPECT_GT(prevented, 0);
  EXPECT_GT(moved, 0);
}

}  // namespace
}  // namespace kvd::sim
