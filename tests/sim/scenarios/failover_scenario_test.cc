// Failover and follower reads in a whole cluster, in simulated time.
#include "gtest/gtest.h"
#include "server/cluster/controller/controller_health.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

class FailoverScenario : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr GroupId kData{2};

  FailoverScenario() : world_(Layout{.seed = GetParam(), .groups = {{1, 2, 3}}, .cuts = {}}) {
    world_.Elapse(std::chrono::seconds(5));
    EXPECT_TRUE(world_.asker().Put("k", "v").ok());
    leader_ = Host(1).LeaderStore(kData).value();
    follower_ = leader_ % 3 + 1;
  }

  raft::HostSet& Host(uint64_t store) { return *world_.store(store).process().host; }

  // One attempt, as by a client that does not retry.
  service::ResponseItem AskOnce(uint64_t store, const service::RequestItem& item) {
    NodeProcess& process = world_.store(store).process();
    auto response = std::make_shared<std::optional<service::ResponseItem>>();
    size_t lane = process.host->IndexOf(kData);
    process.host->loop(lane)->Post([&process, lane, item, response] {
      process.node->lane(lane).dispatcher().Execute(
          item, [response](const auto& out) { *response = out; });
    });
    EXPECT_TRUE(world_.Await([&] { return response->has_value(); }, std::chrono::seconds(30)));
    return response->value_or(service::ResponseItem());
  }

  ScenarioWorld world_;
  uint64_t leader_ = 0;
  uint64_t follower_ = 0;
};

TEST_P(FailoverScenario, PutWaitsForTheNewLeaderOfACrashedOne) {
  world_.Crash({leader_});
  MonotonicTime crashed = world_.scheduler().now();
  service::RequestItem put;
  put.mutable_put()->set_key("k");
  EXPECT_EQ(service::ErrorOf(AskOnce(follower_, put)), absl::OkStatus());
  EXPECT_LT(world_.scheduler().now() - crashed, raft::CoreOptions().election_timeout_min);
}

TEST_P(FailoverScenario, AnonymousWriteIsRetriedAtTheSuccessorOfASilentLeader) {
  world_.Isolate(leader_);
  MonotonicTime isolated = world_.scheduler().now();
  service::RequestItem append;
  append.mutable_append()->set_key("k");
  append.mutable_append()->set_suffix("+");
  EXPECT_EQ(service::ErrorOf(AskOnce(follower_, append)), absl::OkStatus());
  EXPECT_LT(world_.scheduler().now() - isolated, std::chrono::seconds(3));
  EXPECT_EQ(world_.asker().Get("k").value_or(""), "v+");
}

TEST_P(FailoverScenario, AnonymousWriteWhoseResponseIsLostIsAppliedOnce) {
  world_.network().Cut(leader_, follower_);
  world_.scheduler().After(milliseconds(300), [this] { world_.Isolate(leader_); });
  service::RequestItem append;
  append.mutable_append()->set_key("k");
  append.mutable_append()->set_suffix("+");
  EXPECT_EQ(service::ErrorOf(AskOnce(follower_, append)), absl::OkStatus());
  EXPECT_EQ(world_.asker().Get("k").value_or(""), "v+");
}

TEST_P(FailoverScenario, ReadThatRaisesTheClockOfADeposedLeaderCanBeRetried) {
  Timestamp clock = world_.store(leader_).node().groups().Find(kData)->group->meta().clock;
  service::RequestItem get;
  get.mutable_get()->set_key("k");
  get.mutable_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  get.mutable_get()->mutable_read()->set_timestamp(clock.value() + 1);
  world_.Isolate(leader_);
  absl::Status error = service::ErrorOf(AskOnce(leader_, get));
  EXPECT_TRUE(absl::IsUnavailable(error)) << error;
  EXPECT_EQ(service::ErrorOf(AskOnce(follower_, get)), absl::OkStatus());
}

TEST_P(FailoverScenario, CallLeavesASilentControllerLeader) {
  uint64_t silent = Host(1).LeaderStore(shardctrler::kControllerGroup).value();
  world_.Isolate(silent);
  NodeStore& store = world_.store(silent % 3 + 1);
  std::optional<absl::Status> status;
  store.process().loop->Post([&] {
    internal::v1::StoreRequest request;
    request.mutable_list_settings();
    store.node().caller().ToLeader(shardctrler::kControllerGroup, request, std::chrono::seconds(30),
                                   [&](const auto& response) { status = response.status(); });
  });
  ASSERT_TRUE(world_.Await([&] { return status.has_value(); }, std::chrono::seconds(3)));
  EXPECT_TRUE(status->ok() || InfoOf(*status).kind == ErrorKind::kNotLeader) << *status;
}

TEST_P(FailoverScenario, CrashedStoreIsNotReadyToLead) {
  const raft::Core& core = Host(leader_).core(kData);
  auto ready = [&] {
    return core.IsReadyToLead(world_.store(leader_).process().loop->Now(),
                              core.configuration().ReplicaOn(StoreId(follower_)));
  };
  EXPECT_TRUE(ready());
  world_.Crash({follower_});
  world_.Elapse(milliseconds(400));
  EXPECT_FALSE(ready());
}

TEST_P(FailoverScenario, FollowerServesAGet) {
  world_.Elapse(std::chrono::seconds(1));
  service::RequestItem get;
  get.mutable_get()->set_key("k");
  service::ResponseItem response = AskOnce(follower_, get);
  EXPECT_EQ(response.get().version().value(), "v");
  EXPECT_EQ(response.get().header().store_id(), follower_);
}

TEST_P(FailoverScenario, GetsUnderAReadLeaseSeeEachPut) {
  service::RequestItem get;
  get.mutable_get()->set_key("k");
  const raft::Core& core = Host(follower_).core(kData);
  int leases = 0;
  for (int put = 0; put < 10; ++put) {
    std::string value = std::to_string(put);
    ASSERT_TRUE(world_.asker().Put("k", value).ok());
    for (int i = 0; i < 20; ++i) {
      EXPECT_EQ(AskOnce(follower_, get).get().version().value(), value);
      leases += core.HoldsReadLease(world_.store(follower_).process().loop->Now()) ? 1 : 0;
      if (i < 19) world_.Elapse(milliseconds(2));
    }
  }
  EXPECT_GT(leases, 0);
}

TEST_P(FailoverScenario, RoundTripOf300MsCausesNoElectionAndKeepsTheLease) {
  Term term = Host(leader_).core(kData).term();
  world_.network().faults.delay_min = milliseconds(145);
  world_.network().faults.delay_max = milliseconds(155);
  service::RequestItem put;
  put.mutable_put()->set_key("k");
  for (int i = 0; i < 30; ++i) ASSERT_EQ(service::ErrorOf(AskOnce(leader_, put)), absl::OkStatus());
  EXPECT_EQ(Host(leader_).core(kData).term(), term);
  EXPECT_TRUE(Host(leader_).core(kData).HoldsLease(world_.store(leader_).process().loop->Now()));
}

TEST_P(FailoverScenario, NewControllerLeaderReportsNoStoreAsDown) {
  world_.Crash({Host(1).LeaderStore(shardctrler::kControllerGroup).value()});
  ASSERT_TRUE(world_.Await([&] { return world_.state() != nullptr; }));
  health::ClusterView view = node::HealthOf(*world_.Leader()->node().controller());
  EXPECT_TRUE(view.silent.empty());
  EXPECT_FALSE(view.knows_leaders);
}

TEST_P(FailoverScenario, CommandIsNotSentToACrashedControllerLeader) {
  uint64_t crashed = Host(1).LeaderStore(shardctrler::kControllerGroup).value();
  world_.Crash({crashed});
  NodeStore& store = world_.store(crashed % 3 + 1);
  std::optional<absl::Status> status;
  store.process().loop->Post([&] {
    internal::v1::StoreRequest request;
    request.mutable_list_stores();
    store.node().caller().ToLeader(
        shardctrler::kControllerGroup, request, std::chrono::seconds(3),
        [&](const auto& response) { status = response.status(); }, /*once=*/true);
  });
  ASSERT_TRUE(world_.Await([&] { return status.has_value(); }));
  EXPECT_TRUE(status->ok() || InfoOf(*status).kind == ErrorKind::kNotLeader) << *status;
}

INSTANTIATE_TEST_SUITE_P(Seeds, FailoverScenario, testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace kvd::sim
