// Watches over several groups, step by step.
#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "gtest/gtest.h"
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
