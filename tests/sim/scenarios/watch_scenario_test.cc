// Watches over several groups, step by step.
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "proto/types/own_keys.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

// A watch at one store, which must keep running.
class SteppedWatch {
 public:
  SteppedWatch(World* world, uint64_t store, const v1::WatchRequest& request)
      : world_(world), process_(world->store(store).process()) {
    process_.watches.push_back(std::make_shared<watch::WatchReader>(
        process_.loop.get(), &process_.node->dispatcher(), request));
    reader_ = process_.watches.back().get();
  }

  absl::StatusOr<v1::WatchResponse> Next() {
    auto page = std::make_shared<std::optional<absl::StatusOr<v1::WatchResponse>>>();
    process_.loop->Post(
        [reader = reader_, page] { reader->Next([page](const auto& next) { *page = next; }); });
    if (!world_->Await([&] { return page->has_value(); }, seconds(90)))
      return absl::DeadlineExceededError("no message");
    return **page;
  }

 private:
  World* const world_;
  NodeProcess& process_;
  watch::WatchReader* reader_;
};

// Otherwise a group whose stores have slow clocks could write below the start.
TEST(WatchFromNow, StartsWhenEveryGroupHasReachedItsStart) {
  ScenarioWorld world(Layout{});
  ASSERT_TRUE(world.asker().Put("p", "earlier").ok());
  world.Elapse(seconds(1));
  ASSERT_TRUE(world.asker().Put("a", "later").ok());
  auto first = SteppedWatch(&world, 1, {}).Next();
  ASSERT_TRUE(first.ok()) << first.status();
  GroupId idle = world.OwnerOf("p");
  EXPECT_GE(world.Leader(idle)->node().groups().Find(idle)->group->meta().clock.value(),
            first->resolved());
  world.Finish();
}

TEST(IdleWatch, MayWaitForLongerThanAForwardedRequest) {
  ScenarioWorld world({.stores = 4});
  v1::WatchRequest request;
  request.set_progress_ms(40'000);
  SteppedWatch watch(&world, 4, request);
  ASSERT_TRUE(watch.Next().ok());
  auto progress = watch.Next();
  EXPECT_TRUE(progress.ok()) << progress.status();
  world.Finish();
}

// Incremental backups depend on it. The watch must name a reserved key to reach that group.
TEST(WatchOfOwnKeys, ReachesAGroupThatHasNoOtherKeys) {
  ScenarioWorld world(Layout{.cuts = {OwnKeysStart()}});
  ASSERT_NE(world.OwnerOf("a"), world.OwnerOf(OwnKeysStart()));
  v1::WatchRequest request;
  request.set_own_keys(true);
  SteppedWatch watch(&world, 1, request);
  ASSERT_EQ(watch.Next().status(), absl::OkStatus());
  ASSERT_TRUE(world.asker().Put("a", "v").ok());
  auto page = watch.Next();
  ASSERT_TRUE(page.ok()) << page.status();
  EXPECT_EQ(page->events_size(), 1);
  world.Finish();
}

// Each callback owns its subscription, as in the gRPC streams.
void WatchUntilError(const std::shared_ptr<watch::Subscription>& subscription,
                     std::vector<absl::Status>* errors) {
  subscription->Next([subscription, errors](const auto& page) {
    page.ok() ? WatchUntilError(subscription, errors) : errors->push_back(page.status());
  });
}

TEST(IdleWatch, FailsOnceAndIsDestroyedWhenItsStoreStops) {
  ScenarioWorld world(Layout{});
  NodeProcess& process = world.store(1).process();
  auto directory = std::make_shared<watch::WatchDirectory>();
  std::vector<absl::Status> errors;
  process.loop->Post([&] {
    for (int i = 0; i < 3; ++i) {
      WatchUntilError(
          std::make_shared<watch::Subscription>(process.loop.get(), &process.node->dispatcher(),
                                                directory, v1::WatchRequest()),
          &errors);
    }
  });
  world.Elapse(seconds(1));
  ASSERT_EQ(directory->subscriptions.size(), 3u);

  const absl::Status stopping = absl::UnavailableError("stopping");
  process.loop->Post([&] { directory->FailPending(stopping); });
  ASSERT_TRUE(world.asker().Put("a", "after the stop").ok());
  world.Elapse(seconds(10));
  EXPECT_EQ(errors, std::vector(3, stopping));
  EXPECT_TRUE(directory->subscriptions.empty());
  EXPECT_TRUE(directory->readers.empty());
  world.Finish();
}

struct FailedAttempts : FaultInjector {
  void Pass(FaultPoint point) override { count += point == FaultPoint::kWatchStartsOver ? 1 : 0; }
  uint64_t count = 0;
};

// Watches of group 2 at store 1, which start when that group has lost its majority.
class WatchesWithoutLeader : public testing::Test {
 protected:
  static constexpr size_t kWatches = 1000;

  WatchesWithoutLeader() {
    world_.Crash({2, 3});
    world_.Elapse(seconds(2));
    v1::WatchRequest request;
    request.mutable_range()->set_end("b");
    OnLoop([&] {
      for (size_t i = 0; i < kWatches; ++i) {
        watches_.push_back(std::make_shared<watch::Subscription>(
            process_.loop.get(), &process_.node->dispatcher(), directory_, request));
        watches_.back()->Next([this](const auto& page) { ++(page.ok() ? started_ : failed_); });
      }
    });
    world_.Elapse(seconds(2));
  }
  ~WatchesWithoutLeader() override {
    OnLoop([this] { watches_.clear(); });
    world_.Finish();
  }

  void OnLoop(const std::function<void()>& task) {
    bool done = false;
    process_.loop->Post([&] {
      task();
      done = true;
    });
    ASSERT_TRUE(world_.Await([&] { return done; }, seconds(1)));
  }

  uint64_t FailedAttemptsWithin(Duration time) {
    FailedAttempts attempts;
    FaultInjector* before = std::exchange(fault_injector, &attempts);
    world_.Elapse(time);
    fault_injector = before;
    return attempts.count;
  }

  ScenarioWorld world_{{.stores = 5, .controllers = {1, 4, 5}, .groups = {{1, 2, 3}, {1, 4, 5}}}};
  NodeProcess& process_ = world_.store(1).process();
  const std::shared_ptr<watch::WatchDirectory> directory_ =
      std::make_shared<watch::WatchDirectory>();
  std::vector<std::shared_ptr<watch::Subscription>> watches_;
  size_t started_ = 0;
  size_t failed_ = 0;
};

TEST_F(WatchesWithoutLeader, RetryAtALimitedRateAndAllStartAfterTheElection) {
  const uint64_t attempts = FailedAttemptsWithin(seconds(3));
  EXPECT_GT(attempts, 0u);
  EXPECT_LE(attempts, 700u);
  world_.StartAll();
  EXPECT_TRUE(world_.Await([&] { return started_ > 0; }, seconds(8)));
  world_.Elapse(seconds(1));
  EXPECT_EQ(started_, kWatches);
}

TEST_F(WatchesWithoutLeader, StopRetryingWhenTheirClientIsGone) {
  OnLoop([this] { watches_.clear(); });
  EXPECT_EQ(FailedAttemptsWithin(seconds(3)), 0u);
}

TEST_F(WatchesWithoutLeader, AllFailAfterFifteenSeconds) {
  world_.Elapse(seconds(12));
  EXPECT_EQ(failed_, 0u);
  world_.Elapse(seconds(3));
  EXPECT_EQ(failed_, kWatches);
}

TEST(WatchesFromHistory, CompleteOverSeveralGroupsWithSmallBudgets) {
  WorldReport all;
  for (uint64_t seed : {1, 5, 11}) {
    WorldOptions options;
    options.seed = seed;
    options.faults = false;
    options.retention = std::chrono::minutes(10);
    all += World(options).Run();
  }
  EXPECT_GE(all.history_watches, 6u);
  EXPECT_GE(all.incremental_backups, 3u);
  EXPECT_EQ(all.watches_too_late, 0u);
}

}  // namespace
}  // namespace kvd::sim
