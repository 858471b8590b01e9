#include "tests/sim/recipes/recipe_client.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "gtest/gtest.h"

namespace kvd::sim {

void RecipeClient::Again() {
  idle_ = stopped_;
  if (!stopped_) After(milliseconds(random().Between(1, 100)), [this] { Run(); });
}

void RecipeClient::After(Duration pause, std::function<void()> task) {
  timer_ = loop_.After(pause, std::move(task));
}

void RecipeClient::Submit(RequestItem request, std::function<void(const Response&)> done) {
  const MonotonicTime deadline = loop_.Now() + kCallDeadline + milliseconds(WaitOf(request).ms());
  static const bool traces = std::getenv("KVD_TRACE") != nullptr;
  std::string asked = traces ? request.ShortDebugString() : "";
  session_.Submit(
      std::move(request), deadline, [asked, done = std::move(done)](const Response& response) {
        if (traces)
          std::cerr << asked << " -> "
                    << (response.ok() ? response->ShortDebugString() : response.status().ToString())
                    << "\n";
        EXPECT_FALSE(absl::IsInvalidArgument(response.status()) ||
                     absl::IsInternal(response.status()) || absl::IsCancelled(response.status()))
            << response.status();
        done(response);
      });
}

void RecipeClient::Ask(RequestItem request, Then then) {
  Submit(std::move(request), [this, then = std::move(then)](const Response& response) {
    response.ok() ? then(*response) : Again();
  });
}

void RecipeClient::WithLease(std::function<void(uint64_t)> then) {
  const uint64_t id = random().Next() | 1;
  RequestItem grant;
  grant.mutable_lease()->set_action(v1::LeaseRequest::GRANT);
  grant.mutable_lease()->add_lease_ids(id);
  grant.mutable_lease()->set_ttl_ms(random().Between(1'000, 2'500));
  Ask(std::move(grant), [id, then = std::move(then)](const auto&) { then(id); });
}

void RecipeClient::ExpectNoKeys(uint64_t lease) {
  RequestItem show;
  show.mutable_lease()->add_lease_ids(lease);
  show.mutable_lease()->set_keys(true);
  Ask(std::move(show), [this](const ResponseItem& response) {
    for (const std::string& key : response.lease().leases(0).keys())
      ADD_FAILURE() << key << " belongs to a lease whose client does not know of it";
    Again();
  });
}

void RecipeWork::Start(bool) {
  for (const auto& client : clients_) client->Start();
  Reshape();
}

void RecipeWork::Reshape() {
  timer_ = loop_.After(milliseconds(loop_.random().Between(100, 1'500)), [this] {
    const OutsideOfLoops as_an_operator;
    world_.Reshape(loop_.random(), BusyKey(loop_.random()));
    Reshape();
  });
}

void RecipeWork::Finish() {
  world_.Elapse(std::chrono::seconds(1));
  for (const auto& client : clients_) client->Stop();
  ASSERT_TRUE(world_.Await([this] { return std::ranges::all_of(clients_, &RecipeClient::idle); },
                           std::chrono::minutes(1)));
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
  KVD_CHECK_MSG(response->ok(), response->status().ToString());
  return **response;
}

size_t ForRecipeSeeds(const std::function<size_t(World*)>& run) {
  const char* given = std::getenv("KVD_RECIPE_SEEDS");
  const std::string seeds = given == nullptr ? "12" : given;
  const size_t dash = seeds.find('-');
  const uint64_t last = std::stoull(seeds.substr(dash + 1));
  size_t sum = 0;
  for (uint64_t seed = dash == seeds.npos ? 1 : std::stoull(seeds); seed <= last; ++seed) {
    SCOPED_TRACE(testing::Message() << "KVD_RECIPE_SEEDS=" << seed << "-" << seed);
    World world({.seed = seed, .clients = 0, .upgrade = seed % 3 == 0, .watches = false});
    sum += run(&world);
  }
  return sum;
}

}  // namespace kvd::sim
