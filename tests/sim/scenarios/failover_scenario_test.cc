// Failover and follower reads in a whole cluster, in simulated time.
#include <iostream>
#include <list>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/controller/cluster/controller_health.h"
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
  EXPECT_TRUE(status->ok() || ReasonOf(*status) == ErrorReason::kNotLeader) << *status;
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
  EXPECT_TRUE(status->ok() || ReasonOf(*status) == ErrorReason::kNotLeader) << *status;
}

INSTANTIATE_TEST_SUITE_P(Seeds, FailoverScenario, testing::Range<uint64_t>(1, 6));

// A client with the SDK's default timeouts. Those of Asker are shorter. It is configured with the
// advertised addresses, because a session waits for a frozen store once for each of its addresses.
struct DefaultClient {
  DefaultClient(World* world, Node node)
      : loop(&world->scheduler(), 1.0, 0),
        caller(&world->network(), &loop, node),
        session(&loop, &caller,
                {.addresses = {world->store(1).address(), world->store(2).address(),
                               world->store(3).address()}}) {}

  SimLoop loop;
  SimCaller caller;
  client::Session session;
};

// Operations begin just as a store fails. The parameters are the seed and that store: store 1 leads
// the controller, store 2 leads both data groups, and store 3 leads no group.
class FailoverTime : public testing::TestWithParam<std::tuple<uint64_t, uint64_t>> {
 protected:
  using Done = std::function<void(const absl::Status&)>;
  using Requests = std::map<std::string, client::RequestItem>;

  static constexpr Duration kBound = std::chrono::seconds(3);
  static constexpr Duration kFreeze = std::chrono::seconds(6);
  static constexpr uint64_t kRenewedLease = 7;

  FailoverTime() : world_(Layout{.seed = std::get<0>(GetParam())}) {
    Lead(shardctrler::kControllerGroup, 1);
    for (const char* key : {"a", "z"}) Lead(world_.OwnerOf(key), 2);
    world_.Elapse(std::chrono::seconds(2));
    auto granted = world_.asker().Ask(LeaseItem(v1::LeaseRequest::GRANT, kRenewedLease), kBound);
    EXPECT_EQ(granted.status(), absl::OkStatus());
  }

  void Lead(GroupId group, uint64_t store) {
    auto leads = [&] { return world_.Leader(group) == &world_.store(store); };
    for (int attempt = 0; attempt < 10 && !leads(); ++attempt) {
      if (NodeStore* from = world_.Leader(group)) {
        raft::HostSet* host = from->process().host.get();
        auto to = host->core(group).configuration().ReplicaOn(StoreId(store));
        from->process().loop->Post([=] { (void)host->TransferLeadership(group, to); });
      }
      world_.Await(leads, std::chrono::seconds(1));
    }
    EXPECT_TRUE(leads());
  }

  static client::RequestItem LeaseItem(v1::LeaseRequest::Action action, uint64_t id) {
    client::RequestItem item;
    item.mutable_lease()->set_action(action);
    item.mutable_lease()->add_lease_ids(id);
    if (action == v1::LeaseRequest::GRANT) item.mutable_lease()->set_ttl_ms(60'000);
    return item;
  }

  // One request of each kind, by name. Keys that begin with "a" and "z" are in different groups.
  static Requests RequestsOf(uint64_t id) {
    const std::string first = absl::StrCat("a", id), second = absl::StrCat("z", id);
    Requests items;
    items["get"].mutable_get()->set_key(first);
    items["put"].mutable_put()->set_key(first + "put");
    items["append"].mutable_append()->set_key(first + "append");
    items["delete"].mutable_delete_()->set_key(first + "delete");
    items["increment"].mutable_increment()->set_key(first + "increment");
    for (v1::KeyRange* range : {items["scan"].mutable_scan()->mutable_range(),
                                items["delete range"].mutable_delete_range()->mutable_range()}) {
      range->set_start(second + "0");
      range->set_end(second + "9");
    }
    for (const std::string& key : {first, second}) {
      items["multi-get"].mutable_multi_get()->add_keys(key);
      v1::BatchOperation* operation = items["transaction"].mutable_batch()->add_operations();
      operation->set_key(key + "transaction");
      operation->mutable_increment()->set_delta(1);
    }
    items["grant"] = LeaseItem(v1::LeaseRequest::GRANT, 100 + id);
    items["renewal"] = LeaseItem(v1::LeaseRequest::KEEP_ALIVE, kRenewedLease);
    return items;
  }

  DefaultClient& NewClient() { return clients_.emplace_back(&world_, 3000 + clients_.size()); }

  // A client that has written to both groups, and therefore knows their leaders.
  DefaultClient& UsedClient() {
    DefaultClient& added = NewClient();
    for (const char* key : {"a", "z"}) {
      client::RequestItem put;
      put.mutable_put()->set_key(key);
      Submit(added, put, Timed("preparation"));
      EXPECT_TRUE(world_.Await([this] { return pending_.empty(); }));
    }
    return added;
  }

  static void Submit(DefaultClient& from, const client::RequestItem& item, const Done& done,
                     Duration timeout = 2 * kFreeze) {
    from.session.Submit(item, from.loop.Now() + timeout,
                        [done](const auto& response) { done(response.status()); });
  }

  // One anonymous attempt at a healthy store, as the HTTP API makes it.
  void Forward(const client::RequestItem& item, const Done& done) {
    world_.network().endpoints[healthy_].on_request(
        item, [done](const auto& response) { done(service::ErrorOf(response)); });
  }

  // Repeats a renewal until it succeeds, with the deadline that the SDK derives from the TTL.
  void Renew(DefaultClient& from, Duration ttl, const Done& done) {
    auto next = [=, this, &from](const absl::Status& status) {
      absl::IsDeadlineExceeded(status) ? Renew(from, ttl, done) : done(status);
    };
    Submit(from, LeaseItem(v1::LeaseRequest::KEEP_ALIVE, kRenewedLease), next, ttl / 3);
  }

  static void AwaitEvent(watch::WatchReader* reader, const Done& done) {
    reader->Next([=](const auto& page) {
      page.ok() && page->events().empty() ? AwaitEvent(reader, done) : done(page.status());
    });
  }

  // Returns the callback of an operation that must succeed within `bound` from now.
  Done Timed(const std::string& name, Duration bound = kBound) {
    pending_.insert(name);
    return [=, this, began = world_.scheduler().now()](const absl::Status& status) {
      Duration took = world_.scheduler().now() - began;
      EXPECT_EQ(status, absl::OkStatus()) << name;
      EXPECT_LE(took / milliseconds(1), bound / milliseconds(1)) << name;
      slowest_ = std::max(slowest_, {took, name});
      pending_.erase(name);
    };
  }

  void Freeze() { world_.store(victim_).process().loop->Delay(kFreeze); }

  void TearDown() override {
    world_.Await([this] { return pending_.empty(); });
    EXPECT_EQ(pending_, std::set<std::string>());
    std::cout << slowest_.first / milliseconds(1) << " simulated ms: " << slowest_.second << "\n";
  }

  const uint64_t victim_ = std::get<1>(GetParam());
  const uint64_t healthy_ = victim_ % 3 + 1;
  ScenarioWorld world_;
  std::list<DefaultClient> clients_;
  std::set<std::string> pending_;
  std::pair<Duration, std::string> slowest_;
};

TEST_P(FailoverTime, ClientsLeaveAFrozenStoreWithinThreeSeconds) {
  std::vector<std::function<void()>> operations;
  for (bool used : {false, true}) {
    for (const auto& request : RequestsOf(used ? 1 : 2)) {
      DefaultClient* from = used ? &UsedClient() : &NewClient();
      if (!used) from->session.NoteLeader(world_.store(victim_).address());
      operations.emplace_back([=, this] {
        Submit(*from, request.second, Timed(request.first + (used ? "" : " of a new client")));
      });
    }
  }
  DefaultClient& holder = UsedClient();
  Freeze();
  for (const auto& begin : operations) begin();
  Renew(holder, std::chrono::seconds(6), Timed("renewal of a lease of 6 s"));
}

TEST_P(FailoverTime, ForwardedRequestsAndWatchesLeaveAFrozenStoreAfterTheElection) {
  NodeProcess& process = world_.store(healthy_).process();
  v1::WatchRequest request;
  request.mutable_range()->set_start("a1put");
  request.mutable_range()->set_end("a1put!");
  process.watches.push_back(std::make_shared<watch::WatchReader>(
      process.loop.get(), &process.node->dispatcher(), request));
  watch::WatchReader* reader = process.watches.back().get();
  auto delivered = std::make_shared<Done>([](const absl::Status& early) { FAIL() << early; });
  process.loop->Post([=] { AwaitEvent(reader, [=](const auto& end) { (*delivered)(end); }); });
  world_.Elapse(milliseconds(500));
  Freeze();
  *delivered = Timed("watch");
  // A simulated forward times out after 2 s, much sooner than a real one. The store must retry
  // before that, when it learns of the new leader.
  for (const auto& [name, item] : RequestsOf(1)) Forward(item, Timed(name, milliseconds(1900)));
}

// The SDK renews after a third of the TTL, and abandons the lease after 95 % of it.
TEST_P(FailoverTime, ALeaseOfTwoSecondsIsRenewedInTimeAfterACrash) {
  constexpr Duration kTtl = std::chrono::seconds(2);
  DefaultClient& holder = UsedClient();
  world_.Crash({victim_});
  Renew(holder, kTtl, Timed("renewal", kTtl * 95 / 100 - kTtl / 3));
}

INSTANTIATE_TEST_SUITE_P(SeedsAndStores, FailoverTime,
                         testing::Combine(testing::Range<uint64_t>(1, 6),
                                          testing::Range<uint64_t>(1, 4)));

}  // namespace
}  // namespace kvd::sim
