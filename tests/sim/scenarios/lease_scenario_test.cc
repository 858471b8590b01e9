// Leases on a whole simulated cluster, step by step.
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/types/lease_records.h"
#include "proto/types/own_keys.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

constexpr uint64_t kLease = 7;
constexpr uint64_t kTtlMillis = 1000;

class Leases : public testing::TestWithParam<uint64_t> {
 protected:
  Leases()
      : world_({.seed = GetParam(), .stores = 9, .groups = {{4, 5, 6}, {7, 8, 9}}}),
        records_(world_.OwnerOf(OwnKeysStart())) {}

  static client::RequestItem Asking(v1::LeaseRequest::Action action) {
    client::RequestItem item;
    item.mutable_lease()->set_action(action);
    item.mutable_lease()->add_lease_ids(kLease);
    if (action == v1::LeaseRequest::GRANT) item.mutable_lease()->set_ttl_ms(kTtlMillis);
    return item;
  }
  // Whether the lease is there.
  bool Lasts(v1::LeaseRequest::Action action) {
    auto told = world_.asker().Ask(Asking(action), std::chrono::seconds(10));
    EXPECT_TRUE(told.ok()) << told.status();
    return told.ok() && told->lease().leases(0).ttl_ms() == kTtlMillis;
  }
  raft::Member Successor(NodeStore* from) {
    raft::Member to;
    for (const raft::Member& voter : from->process().host->core(records_).configuration().voters) {
      if (voter.store != from->id()) to = voter;
    }
    return to;
  }
  // The successor leads the group then.
  void HandOver(NodeStore* from) {
    raft::HostSet* host = from->process().host.get();
    raft::Member to = Successor(from);
    from->process().loop->Post(
        [this, host, to] { (void)host->TransferLeadership(records_, to.replica); });
  }

  ScenarioWorld world_;
  const GroupId records_;
};

TEST_P(Leases, AFollowersPauseDoesNotSetTheExpiryClockBack) {
  const std::string key = "z";
  ASSERT_EQ(world_.OwnerOf(key), records_);
  NodeStore* former = world_.Leader(records_);
  // The distance in milliseconds between the expiry clock and the first leader's own clock.
  auto clock_offset = [&] {
    client::RequestItem put, get;
    put.mutable_put()->set_key(key);
    put.mutable_put()->set_ttl_ms(600'000);
    get.mutable_get()->set_key(key);
    EXPECT_TRUE(world_.asker().Ask(put, std::chrono::seconds(10)).ok());
    int64_t now = former->process().loop->Now().time_since_epoch() / milliseconds(1);
    auto read = world_.asker().Ask(get, std::chrono::seconds(10)).value();
    return static_cast<int64_t>(MillisOf(Timestamp(read.get().version().expires_at()))) - now;
  };
  int64_t before = clock_offset();
  NodeStore* next = world_.stores().at(Successor(former).store).get();
  next->process().loop->Delay(std::chrono::seconds(7));
  world_.Elapse(std::chrono::seconds(9));
  HandOver(former);
  ASSERT_TRUE(world_.Await([&] { return world_.Leader(records_) == next; }));
  EXPECT_LT(std::abs(clock_offset() - before), 200);
}

TEST_P(Leases, AreNotKeptAliveByAFormerLeader) {
  ASSERT_TRUE(Lasts(v1::LeaseRequest::GRANT));
  // The transfer needs the acknowledgement of the slower follower too.
  world_.Elapse(milliseconds(200));
  NodeStore* former = world_.Leader(records_);
  const raft::Core& core = former->process().host->core(records_);
  HandOver(former);
  // After it has sent TimeoutNow, it does not hear that another one leads.
  ASSERT_TRUE(world_.Await([&] { return !core.HoldsLease(former->process().loop->Now()); }));
  for (uint64_t store : {7, 8, 9}) world_.network().Cut(store, former->id().value());
  ASSERT_TRUE(world_.Await([&] { return world_.Leader(records_) != former; }));
  ASSERT_TRUE(former->process().host->core(records_).IsLeader());
  auto answered = std::make_shared<bool>(false);
  former->process().loop->Post([&, answered] {
    former->node().dispatcher().Execute(
        Asking(v1::LeaseRequest::KEEP_ALIVE),
        [answered](const client::ResponseItem& out) { *answered = out.has_lease(); });
  });
  world_.Elapse(std::chrono::seconds(2));
  EXPECT_FALSE(*answered);
  world_.Finish();
}

TEST_P(Leases, AreNotEndedByAFormerLeader) {
  ASSERT_TRUE(Lasts(v1::LeaseRequest::GRANT));
  client::RequestItem put;
  put.mutable_put()->set_key("a");
  put.mutable_put()->set_lease_id(kLease);
  ASSERT_TRUE(world_.asker().Ask(std::move(put), std::chrono::seconds(1)).ok());
  ASSERT_TRUE(Lasts(v1::LeaseRequest::KEEP_ALIVE));
  world_.Elapse(milliseconds(kTtlMillis - 50));
  // The lease is over now. Its leader asks the other group for the key, and waits for the answer.
  NetworkFaults quick = std::exchange(
      world_.network().faults, {.delay_min = milliseconds(900), .delay_max = milliseconds(901)});
  world_.Elapse(milliseconds(100));
  world_.network().faults = quick;
  NodeStore* former = world_.Leader(records_);
  HandOver(former);
  ASSERT_TRUE(world_.Await([&] { return world_.Leader(records_) != former; }));
  for (int i = 0; i < 10; ++i) {
    EXPECT_TRUE(Lasts(v1::LeaseRequest::KEEP_ALIVE));
    EXPECT_TRUE(world_.asker().Get("a").ok());
    world_.Elapse(milliseconds(300));
  }
  world_.Finish();
}

// A lease that lasts for long, and keys that come and go with it.
TEST_P(Leases, KeepNoRecordsOfKeysThatAreGone) {
  ASSERT_TRUE(Lasts(v1::LeaseRequest::GRANT));
  constexpr int kKeys = 400;
  for (int i = 0; i < kKeys; ++i) {
    client::RequestItem put, remove;
    put.mutable_put()->set_key(absl::StrCat("a", i));
    put.mutable_put()->set_lease_id(kLease);
    ASSERT_TRUE(world_.asker().Ask(std::move(put), std::chrono::seconds(5)).ok());
    if (i % 10 == 0) {
      ASSERT_TRUE(Lasts(v1::LeaseRequest::KEEP_ALIVE));
    }
    if (i % 100 == 99) continue;  // it stays
    remove.mutable_delete_()->set_key(absl::StrCat("a", i));
    ASSERT_TRUE(world_.asker().Ask(std::move(remove), std::chrono::seconds(5)).ok());
  }
  auto records = [&] {
    KeyRange attached = lease::AttachedTo(kLease);
    size_t found = 0;
    storage::MvccReader reader(&world_.Leader(records_)->engine(), records_);
    EXPECT_TRUE(reader
                    .Scan({.range = attached, .at = kTimestampMax},
                          [&](const std::string&, Timestamp, const storage::Version&) {
                            ++found;
                            return true;
                          })
                    .ok());
    return found;
  };
  for (int i = 0; i < 40 && records() > kKeys / 100; ++i) {
    ASSERT_TRUE(Lasts(v1::LeaseRequest::KEEP_ALIVE));
    world_.Elapse(milliseconds(500));
  }
  EXPECT_EQ(records(), static_cast<size_t>(kKeys / 100));
  EXPECT_TRUE(world_.asker().Get("a99").ok());
  world_.Finish();
}

INSTANTIATE_TEST_SUITE_P(Seeds, Leases, testing::Range(uint64_t{1}, uint64_t{6}));

}  // namespace
}  // namespace kvd::sim
