// How users and roles reach the stores, and for how long a store trusts them.
#include "gtest/gtest.h"
#include "server/cluster/records/rules_copy.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

// Four stores, of which the last has no replica of the controller.
class AccessScenario : public testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    for (uint64_t id = 1; id <= 4; ++id) {
      NodeStore& store = world_.store(id);
      node::RulesCopy::Options options{store.id(), true, true,
                                       [](bool) { return absl::OkStatus(); }};
      copies_[id] = std::make_unique<node::RulesCopy>(store.process().loop.get(),
                                                      &store.node().caller(), options);
      store.process().loop->Post([this, id] { copies_[id]->Start(); });
    }
    v1::ChangeAccessRequest enable;
    enable.set_enable(true);
    Change(enable);
  }

  void Change(const v1::ChangeAccessRequest& change) {
    internal::v1::AccessRequest request;
    *request.mutable_command()->mutable_change() = change;
    internal::v1::StoreRequest wrapped;
    wrapped.set_access(request.SerializeAsString());
    ASSERT_EQ(world_.Tell(*world_.Leader(), wrapped).status(), absl::OkStatus());
  }

  MonotonicTime Now(uint64_t id) { return world_.store(id).process().loop->Now(); }
  bool Trusts(uint64_t id) { return copies_[id]->Trusted(Now(id)); }

  ScenarioWorld world_{Layout{.seed = GetParam(), .stores = 4}};
  std::map<uint64_t, std::unique_ptr<node::RulesCopy>> copies_;
};

TEST_P(AccessScenario, AChangeIsInForceEverywhereWithinASecond) {
  v1::ChangeAccessRequest add;
  add.mutable_set_user()->set_name("web");
  add.mutable_set_user()->set_create(true);
  MonotonicTime began = Now(4);
  Change(add);
  EXPECT_LT(Now(4) - began, seconds(1));
  for (const auto& [id, copy] : copies_) EXPECT_NE(copy->rules()->Find("web"), nullptr) << id;
}

TEST_P(AccessScenario, StoresThatAreCutOffWithTheOldLeaderRefuseAfterTenSeconds) {
  uint64_t old = world_.Leader()->id().value();
  std::vector<uint64_t> others = {1, 2, 3};
  std::erase(others, old);
  world_.CutBetween({old, 4}, others);
  world_.Elapse(seconds(8));
  EXPECT_TRUE(Trusts(old) && Trusts(4));
  // The old leader answers for as long as its lease lasts.
  world_.Elapse(seconds(4));
  EXPECT_FALSE(Trusts(old) || Trusts(4));
  EXPECT_TRUE(Trusts(others[0]) && Trusts(others[1]));
}

INSTANTIATE_TEST_SUITE_P(Seeds, AccessScenario, testing::Range<uint64_t>(1, 21));

}  // namespace
}  // namespace kvd::sim
