// Recipes together with bursts of writes, deletes of their keys, and other names.
#include "kvd/recipes.h"

#include <atomic>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kvd/queue.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/cluster/kv/forwarding_client.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class Recipes : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = new MiniCluster(1); }
  static void TearDownTestSuite() { delete cluster_; }

  bool Passes(const Condition& condition) {
    auto put = client_->Put("fenced", "v", {.conditions = {condition}});
    EXPECT_TRUE(put.ok()) << put.status();
    return put.ok() && put->applied;
  }
  void DeletePrefix(const std::string& prefix) {
    EXPECT_TRUE(client_->DeleteRange(prefix, prefix + '\xff').ok());
  }
  uint64_t Count(const std::string& prefix) {
    auto scanner = client_->Scan({.start = prefix, .end = prefix + '\xff'});
    while (scanner->Next()) {
    }
    return scanner->count();
  }
  // The values of all work that is free, each of which is done.
  std::vector<std::string> Drain(const std::string& queue) {
    std::vector<std::string> values;
    while (values.size() < 10) {
      auto work = TakeWork(client_.get(), queue, {.wait = milliseconds(0)});
      if (!work.ok()) break;
      values.push_back((*work)->value());
      EXPECT_TRUE((*work)->Done().ok());
    }
    return values;
  }
  // The lease that the key of a lock or a claim is put with; 0 if there is none.
  uint64_t LeaseOf(const Held& held) {
    for (uint64_t id : LeaseIds()) {
      if (client_->Leases(id).value().at(0).keys == std::vector{held.StillHeld().key}) return id;
    }
    return 0;
  }
  std::set<uint64_t> LeaseIds() {
    const std::vector<LeaseInfo> leases = client_->Leases().value();
    std::set<uint64_t> ids;
    for (const LeaseInfo& lease : leases) ids.insert(lease.id);
    return ids;
  }
  // Returns when a lease that nothing renews has expired.
  void OutlastLease(milliseconds ttl) {
    auto unkept = client_->Grant({.ttl = ttl, .keep = false});
    ASSERT_TRUE(unkept.ok()) << unkept.status();
    EXPECT_TRUE(MiniCluster::Await(
        [&] { return client_->Leases((*unkept)->id())->at(0).ttl.count() == 0; }, 60));
  }

  static inline MiniCluster* cluster_ = nullptr;
  std::atomic<int> losses_ = 0;
  std::unique_ptr<Client> client_ = cluster_->Connect(seconds(60));
};

TEST_F(Recipes, KeepAlivesDoNotWaitBehindRequestsOrCallbacks) {
  auto busy = cluster_->Connect(seconds(60));
  auto lock = AcquireLock(busy.get(), "busy", {.ttl = seconds(3)});
  ASSERT_TRUE(lock.ok()) << lock.status();
  // The first callback holds up the burst for longer than the TTL, however fast the store is.
  std::promise<void> resume;
  busy->AsyncPut("burst", "v", {},
                 [resumed = resume.get_future().share()](const auto&) { resumed.wait(); });
  for (int i = 0; i < 3'000; ++i) busy->AsyncPut("burst", "v", {}, [](const auto&) {});
  OutlastLease(seconds(5));
  EXPECT_TRUE((*lock)->Holds());
  EXPECT_TRUE(Passes((*lock)->StillHeld()));
  resume.set_value();
}

TEST_F(Recipes, ADeleteEndsTheLockAndNumbersStillRise) {
  HoldOptions options{.ttl = seconds(600), .on_lost = [this] { ++losses_; }};
  auto first = AcquireLock(client_.get(), "deleted", options);
  ASSERT_TRUE(first.ok()) << first.status();
  DeletePrefix("deleted");
  auto second = AcquireLock(client_.get(), "deleted", options);
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_GT((*second)->number(), (*first)->number());
  EXPECT_LT((*second)->number(), uint64_t{1} << 53);
  EXPECT_FALSE(Passes((*first)->StillHeld()));
  EXPECT_TRUE(MiniCluster::Await([&] { return losses_ == 1; }));
  EXPECT_FALSE((*first)->Holds());
  EXPECT_TRUE((*second)->Holds());
  // As an import of an export would.
  ASSERT_TRUE(client_->Put((*first)->StillHeld().key, "x").ok());
  EXPECT_FALSE(Passes((*first)->StillHeld()));
}

TEST_F(Recipes, AWaiterWhoseKeyIsDeletedDoesNotGetTheLock) {
  auto holder = AcquireLock(client_.get(), "waited");
  ASSERT_TRUE(holder.ok()) << holder.status();
  auto lock = std::async([&] { return AcquireLock(client_.get(), "waited").status(); });
  auto permit = std::async([&] { return AcquirePermit(client_.get(), "waited", 1).status(); });
  auto party =
      std::async([&] { return ArriveAtBarrier(client_.get(), "waited-for", 2, seconds(30)); });
  EXPECT_TRUE(
      MiniCluster::Await([&] { return Count("waited/") == 3 && Count("waited-for/") == 1; }));
  DeletePrefix("waited");
  for (auto* waiter : {&lock, &permit, &party}) {
    absl::Status status = waiter->get();
    EXPECT_TRUE(absl::IsAborted(status)) << status;
  }
}

TEST_F(Recipes, AWorkerWhoseLeaseEndsDuringTheWaitStillGetsWork) {
  const std::set<uint64_t> others = LeaseIds();
  auto taking = std::async(std::launch::async, [&] {
    return TakeWork(client_.get(), "expiring", {.wait = milliseconds(60'000)});
  });
  EXPECT_TRUE(MiniCluster::Await([&] {
    for (uint64_t id : LeaseIds())
      if (!others.contains(id)) return client_->Revoke(id).ok();
    return false;
  }));
  EXPECT_TRUE(PushWork(client_.get(), "expiring", "v").ok());
  auto work = taking.get();
  ASSERT_TRUE(work.ok()) << work.status();
  EXPECT_TRUE((*work)->Holds());
  EXPECT_TRUE((*work)->Done().ok());
}

TEST_F(Recipes, EachHolderOfWorkHasAHigherNumber) {
  ASSERT_TRUE(PushWork(client_.get(), "retried", "v").ok());
  HoldOptions options{.on_lost = [this] { ++losses_; }};
  auto first = TakeWork(client_.get(), "retried", options);
  ASSERT_TRUE(first.ok()) << first.status();
  DeletePrefix("retried!");
  auto second = TakeWork(client_.get(), "retried", options);
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_GT((*second)->number(), (*first)->number());
  EXPECT_TRUE((*second)->Done().ok());
  EXPECT_TRUE(MiniCluster::Await([&] { return losses_ > 0; }));
  EXPECT_FALSE((*first)->Holds());
  OutlastLease(seconds(1));
  EXPECT_EQ(losses_, 1) << "work that is done is not lost";
}

TEST_F(Recipes, ALoweredCounterOverwritesNoWork) {
  for (const char* value : {"a", "b"}) ASSERT_TRUE(PushWork(client_.get(), "low", value).ok());
  ASSERT_TRUE(client_->Put("low#", "0").ok());
  ASSERT_TRUE(PushWork(client_.get(), "low", "c").ok());
  EXPECT_EQ(Drain("low"), (std::vector<std::string>{"a", "b", "c"}));
}

TEST_F(Recipes, ADeletedQueueRepeatsNoNumber) {
  WorkQueue queue(client_.get(), "again");
  auto counter = [&] { return std::stoull(client_->Get("again#").value().value().bytes); };
  ASSERT_TRUE(queue.Push("a").ok());
  EXPECT_EQ(counter(), 1U);
  DeletePrefix("again");
  ASSERT_TRUE(queue.Push("b").ok());
  uint64_t second = counter();
  EXPECT_GT(second, 1U);
  DeletePrefix("again");
  ASSERT_TRUE(client_->Transact([&](Transaction& t) { return queue.PushIn(t, "c"); }).ok());
  EXPECT_GT(counter(), second);
}

// Their keys sort before, among and behind those of the outer name.
const char* const kSuffixes[] = {"/!", "/0", "/0000000000000001", "/1", "/2024", "/urgent", "!1"};

TEST_F(Recipes, QueuesOfNestedNamesAreIndependent) {
  for (std::string suffix : kSuffixes)
    ASSERT_TRUE(PushWork(client_.get(), "mail" + suffix, suffix).ok());
  for (const char* value : {"a", "b"}) ASSERT_TRUE(PushWork(client_.get(), "mail", value).ok());
  EXPECT_EQ(Drain("mail"), (std::vector<std::string>{"a", "b"}));
  for (std::string suffix : kSuffixes)
    EXPECT_EQ(Drain("mail" + suffix), std::vector<std::string>{suffix});
}

TEST_F(Recipes, TheItemsOfABatchAreReleasedSeparately) {
  WorkQueue queue(client_.get(), "batch");
  for (const char* value : {"released", "dropped", "kept"}) ASSERT_TRUE(queue.Push(value).ok());
  auto items = queue.TakeBatch(5, {.ttl = seconds(60)}).value();
  ASSERT_EQ(items.size(), 3u);
  ASSERT_TRUE(items[0]->Release().ok());
  EXPECT_FALSE(items[0]->Holds());
  EXPECT_TRUE(absl::IsAborted(items[0]->Done()));
  items[1].reset();
  EXPECT_TRUE(MiniCluster::Await([&] { return queue.Length().value().ready == 2; }));
  auto again = queue.TakeBatch(5).value();
  ASSERT_EQ(again.size(), 2u);
  EXPECT_EQ(again[0]->id(), items[0]->id());
  EXPECT_EQ(again[1]->attempt(), 2u);
  EXPECT_TRUE(items[2]->Holds());
  EXPECT_TRUE(items[2]->Done().ok());
}

TEST_F(Recipes, PeekAndTakeBatchHandleMoreThanOneResponseHolds) {
  WorkQueue queue(client_.get(), "large");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(queue.Push(std::string(5 << 20, 'x')).ok());
  EXPECT_EQ(queue.Peek(4).value().size(), 4u);
  EXPECT_EQ(queue.TakeBatch(4).value().at(0)->value().size(), size_t{5} << 20);
}

TEST_F(Recipes, TheLargestItemIsRetriedWithoutItsDelay) {
  WorkQueue queue(client_.get(), "widest");
  ASSERT_TRUE(queue.Push(std::string(8 << 20, 'x')).ok());
  EXPECT_EQ(queue.Take().value()->Retry(seconds(600)), absl::OkStatus());
  EXPECT_EQ(queue.Length().value().ready, 1u);
}

TEST_F(Recipes, SuccessiveHoldsShareALeaseUntilItIsIdle) {
  WorkQueue queue(client_.get(), "pooled");
  for (const char* value : {"a", "b"}) ASSERT_TRUE(queue.Push(value).ok());
  auto lock = AcquireLock(client_.get(), "pooling").value();
  const uint64_t lease = LeaseOf(*lock);
  ASSERT_NE(lease, 0u);
  ASSERT_TRUE(lock->Release().ok());
  auto item = queue.Take().value();
  EXPECT_EQ(LeaseOf(*item), lease);
  // The earlier hold neither has nor ends the lease of the later one.
  EXPECT_FALSE(lock->Holds());
  EXPECT_TRUE(lock->Release().ok());
  lock.reset();
  ASSERT_TRUE(client_->Transact([&](Transaction& t) { return item->DoneIn(t); }).ok());
  item = queue.Take().value();
  EXPECT_EQ(LeaseOf(*item), lease);
  EXPECT_TRUE(item->Done().ok());
  EXPECT_TRUE(MiniCluster::Await([&] { return !LeaseIds().contains(lease); }));
}

TEST_F(Recipes, APooledLeaseThatHasEndedIsReplaced) {
  const HoldOptions now{.wait = milliseconds(0), .on_lost = [this] { ++losses_; }};
  ASSERT_TRUE(PushWork(client_.get(), "replacing", "v").ok());
  for (bool work : {false, false, true}) {
    std::unique_ptr<Held> held = work ? TakeWork(client_.get(), "replacing", now).value()
                                      : AcquireLock(client_.get(), "replaced", now).value();
    const uint64_t lease = LeaseOf(*held);
    ASSERT_TRUE(held->Release().ok());
    ASSERT_TRUE(client_->Revoke(lease).ok());
  }
  EXPECT_EQ(losses_, 0);
}

TEST_F(Recipes, ADestructorReleasesBeforeTheNextCallAndAClientLeavesNoLease) {
  const std::set<uint64_t> others = LeaseIds();
  auto brief = cluster_->Connect(seconds(60));
  const HoldOptions now{.ttl = seconds(600), .wait = milliseconds(0)};
  ASSERT_TRUE(PushWork(brief.get(), "dropped", "v").ok());
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(AcquireLock(brief.get(), "scoped", now).status(), absl::OkStatus());
    ASSERT_EQ(TakeWork(brief.get(), "dropped", now).status(), absl::OkStatus());
  }
  brief.reset();
  for (uint64_t lease : LeaseIds()) EXPECT_TRUE(others.contains(lease));
}

TEST_F(Recipes, AReturnedItemKeepsItsPositionAndItsAttempts) {
  WorkQueue queue(client_.get(), "returned");
  for (const char* value : {"a", "b"}) ASSERT_TRUE(queue.Push(value).ok());
  auto first = queue.Take().value();
  ASSERT_EQ(first->Return(), absl::OkStatus());
  auto again = queue.Take().value();
  EXPECT_EQ(again->value(), "a");
  EXPECT_EQ(again->attempt(), 1u);
  EXPECT_TRUE(absl::IsFailedPrecondition(first->Return()));
  EXPECT_TRUE(again->Done().ok());
}

TEST_F(Recipes, ACallThatWasNeverSentCanBeRepeated) {
  ASSERT_TRUE(PushWork(client_.get(), "unsent", "v").ok());
  auto work = TakeWork(client_.get(), "unsent").value();
  std::promise<absl::Status> in_callback;
  client_->AsyncGet("k", {}, [&](const auto&) { in_callback.set_value(work->Done()); });
  EXPECT_TRUE(absl::IsFailedPrecondition(in_callback.get_future().get()));
  EXPECT_TRUE(work->Holds());
  EXPECT_TRUE(work->Done().ok());
}

TEST_F(Recipes, AReplacedItemIsNotCompletedAndItsClaimIsFreed) {
  WorkQueue queue(client_.get(), "undone");
  for (const char* value : {"a", "b"}) ASSERT_TRUE(queue.Push(value).ok());
  auto items = queue.TakeBatch(2, {.ttl = seconds(600)}).value();
  ASSERT_TRUE(client_->Put("undone/0000000000000001", "other").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(
      client_->Transact([&](Transaction& t) { return items[0]->DoneIn(t); })));
  EXPECT_TRUE(absl::IsAborted(items[0]->Done()));
  EXPECT_EQ(queue.Take({.wait = seconds(60)}).value()->value(), "other");
  EXPECT_TRUE(items[1]->Done().ok());
}

TEST_F(Recipes, AProgramsOwnClientClassWorksUnlessItChangesTheKeys) {
  ForwardingClient plain(client_.get(), std::nullopt), wrapping(client_.get(), ""),
      prefixing(client_.get(), "tenant/");
  for (Client* own : {&plain, &wrapping}) {
    WorkQueue queue(own, "forwarded");
    ASSERT_EQ(own->Transact([&](Transaction& t) { return queue.PushIn(t, "v"); }),
              absl::OkStatus());
    EXPECT_TRUE(queue.Take().value()->Done().ok());
    EXPECT_TRUE(AcquireLock(own, "forwarding").value()->Release().ok());
  }
  EXPECT_TRUE(absl::IsUnimplemented(AcquireLock(&prefixing, "forwarding").status()));
}

TEST_F(Recipes, WaitingWorkersEachGetAnotherItem) {
  constexpr size_t kWorkers = 32;
  WorkQueue queue(client_.get(), "line");
  const HoldOptions hold{.ttl = seconds(60), .wait = seconds(60)};
  auto take = [&](bool counted) {
    std::unique_ptr<Work> work =
        counted ? queue.Take(hold).value() : TakeWork(client_.get(), "line", hold).value();
    EXPECT_TRUE(work->Done().ok());
    return work->value();
  };
  std::vector<std::future<std::string>> workers(kWorkers);
  for (size_t i = 0; i < kWorkers; ++i)
    workers[i] = std::async(std::launch::async, take, i % 2 == 0);
  EXPECT_TRUE(MiniCluster::Await([&] { return LeaseIds().size() >= kWorkers; }));
  for (size_t i = 0; i < kWorkers; ++i) ASSERT_TRUE(queue.Push(std::to_string(i)).ok());
  std::set<std::string> values;
  for (auto& worker : workers) values.insert(worker.get());
  EXPECT_EQ(values.size(), kWorkers);
  EXPECT_EQ(Count("line/") + Count("line!0") + Count("line!#"), 0u);
}

TEST_F(Recipes, LocksAndElectionsOfNestedNamesAreIndependent) {
  HoldOptions now{.wait = milliseconds(0), .owner = "outer"};
  std::vector<std::unique_ptr<Held>> nested;
  for (std::string suffix : kSuffixes) {
    auto lock = AcquireLock(client_.get(), "db" + suffix, {.wait = milliseconds(0)});
    ASSERT_TRUE(lock.ok()) << lock.status();
    nested.push_back(*std::move(lock));
  }
  EXPECT_EQ(AwaitLeader(client_.get(), "db", 1, milliseconds(0)).value_or(Leader{1}).number, 0u);
  for (int kind = 0; kind < 3; ++kind) {
    auto held = kind == 0   ? AcquireLock(client_.get(), "db", now)
                : kind == 1 ? AcquireSharedLock(client_.get(), "db", now)
                            : AcquirePermit(client_.get(), "db", 1, now);
    ASSERT_TRUE(held.ok()) << held.status();
    EXPECT_EQ(AwaitLeader(client_.get(), "db")->owner, "outer");
    EXPECT_TRUE(absl::IsDeadlineExceeded(AcquireLock(client_.get(), "db", now).status()));
    EXPECT_TRUE((*held)->Release().ok());
  }
}

TEST_F(Recipes, BarriersOfNestedNamesAreIndependent) {
  auto arrive = [&](const char* name, milliseconds wait) {
    return ArriveAtBarrier(client_.get(), name, 2, wait);
  };
  auto inner = std::async(arrive, "stage/1", seconds(30));
  EXPECT_TRUE(MiniCluster::Await([&] { return Count("stage/1/") == 1; }));
  EXPECT_TRUE(absl::IsDeadlineExceeded(arrive("stage", milliseconds(0))));
  auto outer = std::async(arrive, "stage", seconds(30));
  EXPECT_TRUE(arrive("stage", seconds(30)).ok());
  EXPECT_TRUE(outer.get().ok());
  EXPECT_TRUE(arrive("stage/1", seconds(30)).ok());
  EXPECT_TRUE(inner.get().ok());
}

}  // namespace
}  // namespace kvd
