// etcd's API in simulated worlds, under all their faults and beside their other clients.
// KVD_ETCD_SEEDS=FIRST-LAST runs other seeds.
#include <cstdio>
#include <cstdlib>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/etcd/etcd_work.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using testing::HasSubstr;

shardctrler::Command DeletionOf(const std::string& keyspace) {
  return {.kind = shardctrler::CommandKind::kKeyspace,
          .keyspace = {shardctrler::KeyspaceChange::Action::kDelete, {keyspace}}};
}

TEST(EtcdWorld, AnswersFitOneHistory) {
  uint64_t first = 1, last = 30;
  if (const char* seeds = std::getenv("KVD_ETCD_SEEDS")) {
    char* rest = nullptr;
    first = std::strtoull(seeds, &rest, 10);
    last = *rest == '-' ? std::strtoull(rest + 1, nullptr, 10) : first;
  }
  size_t answers = 0, events = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    std::printf("seed %llu\n", static_cast<unsigned long long>(seed));
    std::fflush(stdout);
    World world({.seed = seed, .stores = 0, .duration = std::chrono::seconds(15)});
    EtcdWork work(&world, seed), named(&world, ~seed, "a"), deleted(&world, seed << 8, "a-b");
    // In the other worlds the keyspace is made under faults.
    if (seed % 2 == 0) world.Await([&] { return work.open() && named.open() && deleted.open(); });
    work.Run(std::chrono::seconds(15));
    named.Run(std::chrono::seconds(15));
    deleted.Run(std::chrono::seconds(4));
    world.scheduler().After(std::chrono::seconds(4), [&] {
      deleted.Stop();
      world.Control(DeletionOf("a-b"));
    });
    WorldReport report = world.Run();
    ASSERT_EQ(work.Finish(), "") << "seed " << seed;
    ASSERT_EQ(named.Finish(), "") << "seed " << seed;
    double fastest_clock = report.clocks_adrift != 0 ? 1.6 : 1.04;
    ASSERT_GE(work.shortest_lease() * fastest_clock, EtcdWork::kLeaseTime) << "seed " << seed;
    answers += work.history().answered.size();
    events += work.history().watches[0].events.size();
  }
  std::printf("%zu answers, %zu events\n", answers, events);
  EXPECT_GT(std::min(answers, events), 20 * (last - first));
}

TEST(EtcdWorld, TheCheckFindsALostEventAndAStaleRead) {
  ScenarioWorld world(/*seed=*/1, /*stores=*/3);
  EtcdWork work(&world, 1);
  work.Run(std::chrono::seconds(8));
  world.Elapse(std::chrono::seconds(8));
  ASSERT_EQ(work.Finish(), "");
  for (size_t watch : {0, 1}) {
    EtcdHistory lost = work.history();
    lost.watches[watch].events.erase(lost.watches[watch].events.begin());
    EXPECT_NE(lost.Check(), "");
  }
  EtcdHistory stale = work.history();
  stale.answered.back().known = stale.answered.back().response.header().revision() + 1;
  EXPECT_NE(stale.Check(), "");
}

// Waits for `count` responses, or for the call's end.
template <class Response>
std::vector<Response> Responses(ScenarioWorld* world, uint64_t store, const std::string& method,
                                const auto& request, size_t count = 1,
                                const KeyspaceSpec& spec = {}) {
  auto told = std::make_shared<std::vector<Response>>();
  auto reply = std::make_shared<SimReply<Response>>([told](const auto& r) { told->push_back(r); });
  SimEtcd::Post(world->store(store), spec,
                [=](const auto& etcd) { etcd->Begin(method, request, reply); });
  EXPECT_TRUE(world->Await([&] { return told->size() >= count || reply->ended; })) << method;
  return *told;
}

template <class Response>
Response Ask(ScenarioWorld* world, const std::string& method, const auto& request,
             uint64_t store = 1) {
  std::vector<Response> told = Responses<Response>(world, store, method, request);
  EXPECT_FALSE(told.empty()) << method;
  return told.empty() ? Response() : told.front();
}

TEST(EtcdWorld, AStoreThatAnsweredACompactionRefusesOlderRevisionsWhileItsReplicaLags) {
  namespace pb = etcdserverpb;
  ScenarioWorld world(/*seed=*/4, /*stores=*/3);
  EtcdWork work(&world, 4);
  ASSERT_TRUE(world.Await([&] { return work.open(); }));
  pb::PutRequest put;
  put.set_key("a");
  int64_t old = Ask<pb::PutResponse>(&world, "Put", put).header().revision();
  pb::CompactionRequest compaction;
  compaction.set_revision(Ask<pb::PutResponse>(&world, "Put", put).header().revision());
  world.Elapse(std::chrono::seconds(10));
  uint64_t follower = world.Leader(world.state()->etcd_group())->id().value() % 3 + 1;
  world.network().endpoints.at(follower).on_messages = nullptr;
  Ask<pb::CompactionResponse>(&world, "Compact", compaction, follower);

  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key("a");
  watch.mutable_create_request()->set_start_revision(old);
  EXPECT_EQ(
      Responses<pb::WatchResponse>(&world, follower, "Watch", watch, 2).at(1).compact_revision(),
      compaction.revision());
  pb::TxnRequest txn;
  pb::RangeRequest* range = txn.add_success()->mutable_request_range();
  range->set_key("a");
  range->set_serializable(true);
  for (int64_t revision : {old, compaction.revision()}) {
    range->set_revision(revision);
    size_t answers = revision == old ? 0 : 1;
    EXPECT_EQ(Responses<pb::RangeResponse>(&world, follower, "Range", *range).size(), answers);
    EXPECT_EQ(Responses<pb::TxnResponse>(&world, follower, "Txn", txn).size(), answers);
  }
}

TEST(EtcdWorld, ALoadThatArrivesLateUndoesNothing) {
  using etcd::v1::LoadResponse;
  ScenarioWorld world(/*seed=*/3, /*stores=*/3);
  EtcdWork work(&world, 3);
  ASSERT_TRUE(world.Await([&] { return work.open(); }));
  etcd::v1::LoadRequest put;
  put.set_revision(7);
  put.set_token(Ask<LoadResponse>(&world, "Load", put).token());
  mvccpb::KeyValue* kv = put.add_events()->mutable_kv();
  kv->set_key("a");
  kv->set_create_revision(5);
  kv->set_mod_revision(6);
  kv->set_version(2);
  etcd::v1::LoadRequest removal = put;
  removal.mutable_events(0)->set_type(mvccpb::Event::DELETE);
  removal.set_token(Ask<LoadResponse>(&world, "Load", put).token());
  etcdserverpb::RangeRequest get;
  get.set_key("a");
  EXPECT_EQ(Ask<etcdserverpb::RangeResponse>(&world, "Range", get).count(), 1);
  EXPECT_TRUE(Ask<LoadResponse>(&world, "Load", removal).applied());
  EXPECT_FALSE(Ask<LoadResponse>(&world, "Load", put).applied());
  EXPECT_EQ(Ask<etcdserverpb::RangeResponse>(&world, "Range", get).count(), 0);
}

TEST(EtcdWorld, AKeyspaceThatIsCreatedAgainIsNewAndRefusesTheOldClients) {
  ScenarioWorld world(/*seed=*/5, /*stores=*/3);
  EtcdWork old(&world, 5, "a");
  ASSERT_TRUE(world.Await([&] { return old.open(); }));
  old.Run(std::chrono::seconds(9));
  world.Elapse(std::chrono::seconds(2));
  old.Stop();
  world.Control(DeletionOf("a"));
  ASSERT_TRUE(world.Await([&] { return world.state()->FindKeyspace("a")->spec.deleted; }));
  EtcdWork again(&world, 6, "a");
  ASSERT_TRUE(world.Await([&] { return again.open(); }));
  etcdserverpb::PutRequest put;
  put.set_key("a1");
  EXPECT_TRUE(Responses<etcdserverpb::PutResponse>(&world, 1, "Put", put, 1, old.spec()).empty());
  again.Run(std::chrono::seconds(8));
  world.Elapse(std::chrono::seconds(8));
  EXPECT_EQ(again.Finish(), "");
}

TEST(EtcdWorld, KeysInSeveralShardsBecomeOneThatStays) {
  ScenarioWorld world(/*seed=*/2, /*stores=*/3);
  ASSERT_TRUE(world.Fill(".etcd:a", 20).ok());
  ASSERT_TRUE(world.Fill(".etcd:b", 20).ok());
  world.SplitAt({".etcd:a5", ".etcd:b"});
  EtcdWork work(&world, 2);
  ASSERT_TRUE(world.Await([&] { return work.open(); }, kLongMove));
  EXPECT_TRUE(world.ReadFilled(".etcd:a", 20).ok());
  EXPECT_TRUE(world.ReadFilled(".etcd:b", 20).ok());
  GroupId group = world.state()->etcd_group();
  EXPECT_EQ(world.ShardCounts()[group], 1);

  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kOpen;
  for (auto kind : {shardctrler::OperationKind::kSplit, shardctrler::OperationKind::kMerge,
                    shardctrler::OperationKind::kMove}) {
    command.operation = {
        .kind = kind, .shard = world.ShardAt(".etcd:"), .key = ".etcd:b", .to = world.OwnerOf("z")};
    EXPECT_THAT(world.Refused(command), HasSubstr("never splits"));
  }
  command.operation = {.shard = world.ShardAt("z"), .to = group};
  EXPECT_THAT(world.Refused(command), HasSubstr("is dedicated to etcd's keyspace"));
  command = {.kind = shardctrler::CommandKind::kSet};
  command.name = kEtcdKeyspaceSetting;
  EXPECT_THAT(world.Refused(command), HasSubstr("must remain 1"));
}

}  // namespace
}  // namespace kvd::sim
