#include "tests/sim/recipes/recipe_work.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "gtest/gtest.h"

namespace kvd::sim {
namespace {

// In some worlds, each key that an operation reads costs a disk access.
client::SessionOptions PatientSession() {
  client::SessionOptions options = SessionOptionsFor(3);
  options.attempt_timeout = std::chrono::seconds(10);
  return options;
}

}  // namespace

RecipeWork::RecipeWork(World* world, std::string name, KeyRange members)
    : world_(*world),
      name_(std::move(name)),
      members_(std::move(members)),
      loop_(&world->scheduler(), 1.0, 0),
      session_(&loop_, &caller_, PatientSession()) {}

// Under faults, a new cluster rarely gets a second data group to which a shard could move.
void RecipeWork::SetUp() {
  world_.Heal();
  world_.Settle();
  Random random(world_.scheduler().random().Next());
  for (uint64_t steps = random.Below(16); steps > 0; --steps) {
    world_.Reshape(random, BusyKey(random));
    world_.Elapse(milliseconds(50));
    world_.Settle();
  }
}

void RecipeWork::Start(bool faults) {
  adds_faults_ = !faults;
  if (adds_faults_) {
    const Duration delay_max = milliseconds(loop_.random().Between(1, 8));
    world_.network().faults = {
        .loss = 0.001, .duplication = 0.01, .delay_max = delay_max, .late_chance = 0.001};
  }
  for (const auto& client : clients_) client->Start();
  Tick();
}

void RecipeWork::Tick() {
  timer_ = loop_.After(milliseconds(100), [this] {
    const OutsideOfLoops as_an_operator;
    Random& random = loop_.random();
    if (random.Chance(0.25)) world_.Reshape(random, random.Chance(0.3) ? name_ : BusyKey(random));
    if (adds_faults_ && random.Chance(0.04)) DisturbLeader();
    CountChanges();
    Tick();
  });
}

// A paused leader continues with the state that it has in memory.
void RecipeWork::DisturbLeader() {
  NodeStore* leader = world_.Leader(group_);
  if (leader == nullptr) return;
  const Duration absence = milliseconds(loop_.random().Between(700, 1'500));
  if (loop_.random().Chance(0.5))
    return leader->process().loop->PauseUntil(world_.scheduler().now() + absence);
  leader->Crash();
  world_.scheduler().After(absence, [leader] {
    if (!leader->running()) leader->Start();
  });
}

void RecipeWork::CountChanges() {
  const shardctrler::State* state = world_.state();
  if (state == nullptr || state->shards().empty()) return;
  const GroupId group = state->shards().At(name_)->second.group;
  const NodeStore* leader = world_.Leader(group);
  if (leader == nullptr) return;
  events_["moves of the name"] += group_ && group != group_ ? 1 : 0;
  events_["leader changes"] += group == group_ && leader->id() != leader_ ? 1 : 0;
  group_ = group;
  leader_ = leader->id();
  const GroupId first = state->shards().At(members_.start)->second.group;
  events_["ticks with members in several groups"] +=
      std::ranges::any_of(state->shards().shards(),
                          [&](const auto& shard) {
                            return members_.Contains(shard.first) && shard.second.group != first;
                          })
          ? 1
          : 0;
}

void RecipeWork::Finish() {
  world_.Elapse(std::chrono::seconds(1));
  for (const auto& client : clients_) client->Stop();
  ASSERT_TRUE(world_.Await([this] { return std::ranges::all_of(clients_, &RecipeClient::idle); },
                           std::chrono::minutes(2)));
  for (const auto& client : clients_) events_["lost responses"] += client->recovered();
}

ResponseItem RecipeWork::Insist(const RequestItem& request) {
  std::optional<absl::StatusOr<ResponseItem>> response;
  for (int attempt = 0; attempt < 10 && !(response && response->ok()); ++attempt) {
    response.reset();
    loop_.Post([&] {
      session_.Submit(request, loop_.Now() + std::chrono::seconds(30),
                      [&](const auto& result) { response = result; });
    });
    KVD_CHECK(world_.Await([&] { return response.has_value(); }, std::chrono::minutes(2)));
  }
  KVD_CHECK_MSG(response->ok(), request.ShortDebugString() + ": " + response->status().ToString());
  return **response;
}

void RunRecipeSeeds(const std::function<std::unique_ptr<RecipeWork>(World*, uint64_t)>& make) {
  constexpr uint64_t kSeeds = 6;
  const char* given = std::getenv("KVD_RECIPE_SEEDS");
  const std::string seeds = given == nullptr ? std::to_string(kSeeds) : given;
  const size_t dash = seeds.find('-');
  const uint64_t first = dash == seeds.npos ? 1 : std::stoull(seeds);
  const uint64_t last = std::stoull(seeds.substr(dash + 1));
  RecipeEvents events;
  for (uint64_t seed = first; seed <= last; ++seed) {
    // Under all of the world's faults, few operations complete, and hardly a shard move does.
    World world({.seed = seed,
                 .faults = seed % 5 == 0,
                 .clients = 0,
                 .upgrade = seed % 3 == 0,
                 .watches = false});
    const std::unique_ptr<RecipeWork> work = make(&world, seed);
    world.Run(work.get());
    ASSERT_FALSE(testing::Test::HasFailure())
        << "seed " << seed << " failed: KVD_RECIPE_SEEDS=" << seed << "-" << seed;
    for (const auto& [kind, count] : work->events()) events[kind] += count;
  }
  for (const auto& [kind, count] : events) {
    std::cout << kind << ": " << count << "\n";
    EXPECT_TRUE(count > 0 || last - first + 1 < kSeeds) << "no seed has " << kind;
  }
}

}  // namespace kvd::sim
