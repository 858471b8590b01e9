// etcd's API in simulated worlds, under all their faults and beside their other clients.
// KVD_ETCD_SEEDS=FIRST-LAST runs other seeds.
#include <cstdio>
#include <cstdlib>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/etcd_work.h"
#include "tests/sim/scenario_world.h"

namespace kvd::sim {
namespace {

using testing::HasSubstr;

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
    EtcdWork work(&world, seed);
    // In the other worlds the keyspace is made under faults.
    if (seed % 2 == 0) world.Await([&] { return work.open(); });
    work.Run(std::chrono::seconds(15));
    WorldReport report = world.Run();
    ASSERT_EQ(work.Finish(), "") << "seed " << seed;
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

template <class Response>
Response Ask(ScenarioWorld* world, const std::string& method, const auto& request) {
  auto told = std::make_shared<std::vector<Response>>();
  auto reply = std::make_shared<SimReply<Response>>([told](const auto& r) { told->push_back(r); });
  SimEtcd::Post(world->store(1), [=](const auto& etcd) { etcd->Begin(method, request, reply); });
  EXPECT_TRUE(world->Await([&] { return !told->empty(); })) << method;
  return told->empty() ? Response() : told->front();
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
  EXPECT_THAT(world.Refused(command), HasSubstr("keyspace alone"));
  command = {.kind = shardctrler::CommandKind::kSet};
  command.name = kEtcdKeyspaceSetting;
  EXPECT_THAT(world.Refused(command), HasSubstr("stays 1"));
}

}  // namespace
}  // namespace kvd::sim
