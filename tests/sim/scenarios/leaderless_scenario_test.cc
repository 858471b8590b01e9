// Requests at a store whose group has lost its majority.
#include <memory>
#include <optional>

#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

absl::Status ErrorAt(World* world, uint64_t store, const service::RequestItem& item) {
  NodeProcess& process = world->store(store).process();
  auto error = std::make_shared<std::optional<absl::Status>>();
  process.loop->Post([&process, item, error] {
    process.node->dispatcher().Execute(
        item, [error](const auto& response) { *error = service::ErrorOf(response); });
  });
  world->Await([&] { return error->has_value(); }, seconds(30));
  return error->value_or(absl::DeadlineExceededError("no response"));
}

// The store first tries the other replicas, which are more than it has attempts.
TEST(GroupWithoutLeader, TellsClientsToWaitAlthoughTheOtherReplicasAreUnreachable) {
  const std::vector<uint64_t> all = {1, 2, 3, 4, 5, 6, 7};
  for (uint64_t survivor : {1, 4, 7}) {
    ScenarioWorld world({.stores = 7, .groups = {all}, .cuts = {}});
    ASSERT_TRUE(world.asker().Put("k", "v").ok());
    world.Elapse(seconds(5));
    std::vector<uint64_t> others = all;
    std::erase(others, survivor);
    world.Crash(others);
    world.Elapse(seconds(30));
    service::RequestItem get;
    get.mutable_get()->set_key("k");
    absl::Status error = ErrorAt(&world, survivor, get);
    EXPECT_EQ(ReasonOf(error), ErrorReason::kNotLeader) << "store " << survivor << ": " << error;
    EXPECT_EQ(InfoOf(error).leader_address, "");
    EXPECT_GT(InfoOf(error).retry_after_ms, 0u);
  }
}

}  // namespace
}  // namespace kvd::sim
