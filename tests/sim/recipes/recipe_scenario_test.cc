// Locks and queues, step by step. Requests go to a store's dispatcher without a client's retries.
#include <deque>
#include <optional>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/types/recipe_keys.h"
#include "server/request/caller_waits.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

class RecipeScenario : public testing::Test {
 protected:
  using Pending = std::optional<ResponseItem>;
  static constexpr uint64_t kLeaseId = 7;

  RecipeScenario() {
    RequestItem grant;
    grant.mutable_lease()->set_action(v1::LeaseRequest::GRANT);
    grant.mutable_lease()->add_lease_ids(kLeaseId);
    grant.mutable_lease()->set_ttl_ms(3'600'000);
    Ask(grant);
    RequestItem get;
    get.mutable_get()->set_key("a");
    token_ = Ask(get).get().header().token();
  }

  // Sends the request, and lets it arrive. The result is set once it has a response.
  const Pending& Send(const RequestItem& request, uint64_t store = 1,
                      std::shared_ptr<service::CallerWaits>* caller = nullptr) {
    Pending& pending = responses_.emplace_back();
    NodeProcess& process = world_.store(store).process();
    process.loop->Post([&pending, &process, request, caller] {
      auto done = [&pending](const ResponseItem& response) { pending = response; };
      if (caller == nullptr) return process.node->dispatcher().Execute(request, done);
      *caller =
          std::make_shared<service::CallerWaits>(process.loop.get(), &process.node->dispatcher());
      (*caller)->Execute(request, done);
    });
    world_.Elapse(milliseconds(200));
    return pending;
  }
  ResponseItem Ask(const RequestItem& request, uint64_t store = 1) {
    const Pending& response = Send(request, store);
    EXPECT_TRUE(world_.Await([&] { return response.has_value(); }));
    return response.value_or(ResponseItem());
  }
  void Disconnect(const std::shared_ptr<service::CallerWaits>& caller, uint64_t store) {
    world_.store(store).process().loop->Post([caller] { caller->Withdraw(); });
    world_.Elapse(milliseconds(200));
  }

  RequestItem Attempt(RequestItem request, uint64_t sequence, uint32_t attempt) const {
    v1::Writer* writer = MutableHeaderOf(&request)->mutable_writer();
    writer->set_client_id(5);
    writer->set_sequence(sequence);
    writer->set_attempt(attempt);
    writer->set_token(token_);
    return request;
  }
  static RequestItem Acquire(v1::AcquireRequest::Mode mode, uint64_t wait_ms,
                             uint64_t permits = 0) {
    RequestItem item;
    item.mutable_acquire()->set_name("a");
    item.mutable_acquire()->set_lease_id(kLeaseId);
    item.mutable_acquire()->set_mode(mode);
    item.mutable_acquire()->set_permits(permits);
    item.mutable_acquire()->mutable_wait()->set_ms(wait_ms);
    return item;
  }
  bool Release(const ResponseItem& held) {
    RequestItem item;
    item.mutable_release()->set_name("a");
    item.mutable_release()->set_number(held.acquire().number());
    item.mutable_release()->set_version(held.acquire().version());
    return Ask(item).release().released();
  }
  static RequestItem Push(const std::string& value, uint64_t delay_ms = 0) {
    RequestItem item;
    item.mutable_push()->set_name("a");
    item.mutable_push()->set_value(value);
    item.mutable_push()->set_delay_ms(delay_ms);
    return item;
  }
  static RequestItem Take(uint64_t wait_ms) {
    RequestItem item;
    item.mutable_take()->set_name("a");
    item.mutable_take()->set_lease_id(kLeaseId);
    item.mutable_take()->mutable_wait()->set_ms(wait_ms);
    return item;
  }
  static std::string ValuesOf(const Pending& taken) {
    std::string values = taken ? "" : "waiting";
    const ResponseItem response = taken.value_or(ResponseItem());
    for (const v1::QueueItem& item : response.take().items())
      absl::StrAppend(&values, item.value(), item.attempt());
    return values;
  }

  static constexpr auto kExclusive = v1::AcquireRequest::EXCLUSIVE;
  static constexpr auto kShared = v1::AcquireRequest::SHARED;
  ScenarioWorld world_{Layout()};
  std::deque<Pending> responses_;
  uint64_t token_ = 0;
};

TEST_F(RecipeScenario, ALockIsGrantedInTheOrderOfArrival) {
  const ResponseItem first = Ask(Acquire(kShared, 0));
  const Pending& second = Send(Acquire(kExclusive, 60'000), 2);
  const Pending& third = Send(Acquire(kShared, 60'000), 3);
  const Pending& fourth = Send(Acquire(kShared, 60'000));
  EXPECT_EQ(Ask(Acquire(kShared, 0)).acquire().number(), 0);
  ASSERT_TRUE(first.acquire().acquired() && !second && Release(first));
  ASSERT_TRUE(second && second->acquire().acquired() && !third && Release(*second));
  ASSERT_TRUE(third && third->acquire().acquired() && fourth && fourth->acquire().acquired());
  EXPECT_LT(second->acquire().number(), third->acquire().number());
  EXPECT_FALSE(Release(first));
}

TEST_F(RecipeScenario, ASemaphoreAdmitsItsPermits) {
  EXPECT_TRUE(Ask(Acquire(kExclusive, 0, 2)).acquire().acquired());
  const ResponseItem second = Ask(Acquire(kExclusive, 0, 2));
  const Pending& third = Send(Acquire(kExclusive, 60'000, 2));
  const Pending& fourth = Send(Acquire(kExclusive, 60'000, 2));
  ASSERT_TRUE(!third && Release(second));
  EXPECT_TRUE(third && third->acquire().acquired() && !fourth);
}

TEST_F(RecipeScenario, AWaiterThatDisconnectsLeavesTheLine) {
  const ResponseItem first = Ask(Acquire(kExclusive, 0));
  std::shared_ptr<service::CallerWaits> caller;
  Send(Acquire(kExclusive, 60'000), 2, &caller);
  Disconnect(caller, 2);
  ASSERT_TRUE(Release(first));
  EXPECT_TRUE(Ask(Acquire(kExclusive, 0)).acquire().acquired());
}

TEST_F(RecipeScenario, WorkersAreServedInOrderAndOneThatDisconnectsGetsNothing) {
  std::shared_ptr<service::CallerWaits> callers[3];
  for (uint64_t store = 1; store <= 3; ++store) Send(Take(60'000), store, &callers[store - 1]);
  RequestItem renewed = Take(100);
  renewed.mutable_take()->mutable_wait()->set_continues(true);
  renewed.mutable_take()->set_ticket(Ask(renewed).take().ticket());
  renewed.mutable_take()->mutable_wait()->set_ms(60'000);
  const Pending& second = Send(Take(60'000), 2);
  const Pending& first = Send(renewed, 3);
  for (uint64_t store = 1; store <= 3; ++store) Disconnect(callers[store - 1], store);
  Ask(Push("late", 1'000));
  Ask(Push("early"));
  EXPECT_EQ(ValuesOf(first) + ValuesOf(second), "early1waiting");
  world_.Elapse(std::chrono::seconds(1));
  EXPECT_EQ(ValuesOf(second), "late1");
}

TEST_F(RecipeScenario, AWaiterIsServedAfterItsLeaderHasCrashed) {
  const uint64_t leader = world_.Leader(world_.OwnerOf("a"))->id().value(), other = leader % 3 + 1;
  Ask(Push("x", 5'000), other);
  const Pending& taken = Send(Take(20'000), other);
  world_.Crash({leader});
  ASSERT_TRUE(world_.Await([&] { return taken.has_value(); }));
  // The forwarding store repeats the call, which then returns early.
  EXPECT_FALSE(taken->has_error()) << taken->error().message();
  EXPECT_EQ(ValuesOf(taken) + ValuesOf(Ask(Take(20'000), other)), "x1");
}

TEST_F(RecipeScenario, ARetryReturnsTheFirstResult) {
  const std::string id = Ask(Attempt(Push("x"), 1, 1)).push().id();
  Ask(Push("y"));
  EXPECT_EQ(Ask(Attempt(Push("x"), 1, 2), 2).push().id(), id);
  const v1::TakeResponse taken = Ask(Attempt(Take(0), 2, 1)).take();
  ASSERT_EQ(taken.items_size(), 1);
  // The first retry finds another item that it could claim, and the second one finds none.
  for (uint32_t attempt : {2, 3}) {
    const v1::TakeResponse again = Ask(Attempt(Take(60'000), 2, attempt), attempt).take();
    ASSERT_EQ(again.items_size(), 1);
    EXPECT_EQ(again.items(0).receipt(), taken.items(0).receipt());
    EXPECT_EQ(ValuesOf(Ask(Take(0))), attempt == 2 ? "y1" : "");
  }
  RequestItem done;
  done.mutable_finish()->set_name("a");
  done.mutable_finish()->set_receipt(taken.items(0).receipt());
  for (uint32_t attempt : {1, 2}) EXPECT_TRUE(Ask(Attempt(done, 3, attempt)).finish().finished());
  EXPECT_FALSE(Ask(Attempt(done, 4, 1)).finish().finished());
}

TEST_F(RecipeScenario, ADelayedAttemptIsNotAppliedAfterItsRetryHasFailed) {
  EXPECT_EQ(ValuesOf(Ask(Attempt(Take(0), 1, 2))), "");
  Ask(Push("x"));
  EXPECT_EQ(ValuesOf(Ask(Attempt(Take(0), 1, 1))), "");
  EXPECT_EQ(ValuesOf(Ask(Take(0))), "x1");
}

TEST_F(RecipeScenario, ARetryOfAcquireKeepsItsPlace) {
  const ResponseItem first = Ask(Acquire(kExclusive, 0));
  const uint64_t number = Ask(Attempt(Acquire(kExclusive, 10), 1, 1)).acquire().number();
  const Pending& later = Send(Acquire(kExclusive, 60'000));
  const Pending& retry = Send(Attempt(Acquire(kExclusive, 60'000), 1, 2), 2);
  ASSERT_TRUE(Release(first) && retry && retry->acquire().acquired() && !later);
  EXPECT_EQ(retry->acquire().number(), number);
}

TEST_F(RecipeScenario, AReleasedLockLeavesNoKeyAndItsNumbersStillRise) {
  const ResponseItem first = Ask(Acquire(kExclusive, 0));
  ASSERT_TRUE(Release(first));
  world_.Elapse(std::chrono::minutes(11));
  const auto counter = world_.asker().Get(recipes::CounterOf("a"));
  EXPECT_TRUE(absl::IsNotFound(counter.status())) << counter.status();
  EXPECT_GT(Ask(Acquire(kExclusive, 0)).acquire().number(), first.acquire().number());
}

TEST_F(RecipeScenario, AnEarlierClientDoesNotContinueFromAnOldCounter) {
  const uint64_t number = Ask(Acquire(kExclusive, 0)).acquire().number();
  RequestItem revive, enter;
  revive.mutable_put()->set_key(recipes::CounterOf("a"));
  revive.mutable_put()->set_value("7");
  v1::Condition* same = enter.mutable_batch()->add_conditions();
  same->set_key(revive.put().key());
  same->set_version_equals(Ask(revive).write().version());
  v1::BatchOperation* counter = enter.mutable_batch()->add_operations();
  counter->set_key(revive.put().key());
  counter->mutable_put()->set_value("8");
  v1::BatchOperation* place = enter.mutable_batch()->add_operations();
  place->set_key(recipes::NumberedKey("a/", 8));
  place->mutable_put()->set_value("x");
  place->mutable_put()->set_lease_id(kLeaseId);
  const ResponseItem refused = Ask(enter);
  EXPECT_TRUE(refused.has_batch() && !refused.batch().conditions_held());
  RequestItem get;
  get.mutable_get()->set_key(revive.put().key());
  EXPECT_GE(std::stoull(Ask(get).get().version().value()), number);
}

TEST_F(RecipeScenario, ANameHasOneKind) {
  const ResponseItem held = Ask(Acquire(kExclusive, 0));
  EXPECT_TRUE(absl::IsFailedPrecondition(service::ErrorOf(Ask(Push("x")))));
  EXPECT_EQ(ValuesOf(Ask(Take(0))), "");
  ASSERT_TRUE(Release(held) && Ask(Push("x")).has_push());
  EXPECT_TRUE(absl::IsFailedPrecondition(service::ErrorOf(Ask(Acquire(kExclusive, 0)))));
  RequestItem leader;
  leader.mutable_get_leader()->set_name("a");
  EXPECT_EQ(Ask(leader).get_leader().number(), 0);
}

}  // namespace
}  // namespace kvd::sim
