// Storage quotas in a simulated cluster: over several groups, through moves and under all faults.
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"
#include "server/cluster/records/rules_copy.h"
#include "server/controller/quotas/quota_role.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

void SetQuota(World& world, const std::string& prefix, uint64_t bytes) {
  internal::v1::AccessRequest request;
  auto* quota = request.mutable_command()->mutable_change()->mutable_set_quota();
  quota->set_prefix(prefix);
  quota->set_bytes(bytes);
  auto set = std::make_shared<bool>(false);
  for (int attempt = 0; !*set; ++attempt) {
    KVD_CHECK(attempt < 20 && world.Await([&] { return world.state() != nullptr; }));
    NodeStore* store = world.Leader();
    store->process().loop->Post([store, request, set] {
      node::AskAccess(&store->node().caller(), request, seconds(5),
                      [set](const auto& response) { *set = response.ok(); });
    });
    world.Await([&] { return *set; }, seconds(5));
  }
}

// Reads the current values at the groups' leaders. Empty if a group has none.
std::optional<uint64_t> StoredBytes(World& world, const std::string& prefix) {
  MayWaitForDisk may_wait;
  uint64_t bytes = 0;
  for (const auto& [id, record] : world.state()->groups()) {
    if (id == shardctrler::kControllerGroup) continue;
    if (world.Leader(id) == nullptr) return std::nullopt;
    const shard::DataGroup& group = *world.Leader(id)->node().groups().Find(id)->group;
    for (const KeyRange& range :
         group.meta().shards.ServedParts({prefix, std::string(ClientsEnd(PrefixEnd(prefix)))})) {
      storage::ScanOptions options;
      options.range = range;
      options.at = group.meta().clock;
      auto add = [&bytes](const std::string& key, Timestamp, const storage::Version& version) {
        bytes += key.size() + version.value.size() + 64;
        return true;
      };
      if (!group.reader().Scan(options, add).ok()) return std::nullopt;
    }
  }
  return bytes;
}

bool ReportsBecomeExact(World& world) {
  auto is_exact = [&world](const v1::ListQuotasResponse::Entry& entry) {
    return entry.complete() && entry.live_bytes() == StoredBytes(world, entry.quota().prefix());
  };
  for (int i = 0; i < 300; ++i, world.Elapse(seconds(1))) {
    if (world.state() == nullptr) continue;
    v1::ListQuotasResponse list = world.Leader()->node().quotas()->Reported();
    if (!list.quotas().empty() && std::ranges::all_of(list.quotas(), is_exact)) return true;
  }
  return false;
}

// The quotas are never reached, so the world's own checks also show that they refuse nothing.
class WideQuotas : public ExtraWork {
 public:
  explicit WideQuotas(World* world) : world_(*world) {}
  void SetUp() override {
    for (const char* prefix : {"", "k", "y"}) SetQuota(world_, prefix, 1 << 30);
  }
  void Start(bool /*faults*/) override {}
  void Stop() override {}
  void Finish() override {}
  void Check() override { EXPECT_TRUE(ReportsBecomeExact(world_)); }

 private:
  World& world_;
};

class QuotaWorld : public testing::TestWithParam<uint64_t> {};

TEST_P(QuotaWorld, UsageIsExactAfterFaultsMovesAndBulkChanges) {
  World world({.seed = GetParam(), .jobs = GetParam() % 3 == 0, .bulk = true});
  WideQuotas quotas(&world);
  world.Run(&quotas);
}

TEST_P(QuotaWorld, OneQuotaCoversSeveralGroupsAndSurvivesTheirLeaders) {
  ScenarioWorld world(Layout{.seed = GetParam(), .cuts = {"q/m"}});
  SetQuota(world, "q/", kQuotaBytesMin);
  const std::string value(50'000, 'v');
  // One group may take most of the quota, and overwrites do not count.
  for (int i = 0; i < 40; ++i)
    ASSERT_EQ(world.asker().Put(absl::StrCat("q/a", i % 18), value), absl::OkStatus());
  ASSERT_TRUE(ReportsBecomeExact(world));
  world.Elapse(seconds(2));
  int written = 0;
  while (world.asker().Put(absl::StrCat("q/z", written), value).ok()) ASSERT_LE(++written, 6);
  EXPECT_GE(written, 3);
  ASSERT_TRUE(ReportsBecomeExact(world));
  for (GroupId group : {world.OwnerOf("q/a"), shardctrler::kControllerGroup}) {
    world.Elapse(seconds(10));
    world.Crash({world.Leader(group)->id().value()});
    ASSERT_EQ(world.asker().Put("other", "v"), absl::OkStatus());
    for (const char* key : {"q/b", "q/y"}) EXPECT_FALSE(world.asker().Put(key, "v").ok()) << key;
    EXPECT_TRUE(ReasonOf(world.asker().Put("q/b", "v")) == ErrorReason::kQuotaExceeded);
    EXPECT_EQ(world.asker().Get("q/a0").value_or(""), value);
    world.StartAll();
  }
  SetQuota(world, "q/", 2 * kQuotaBytesMin);
  EXPECT_EQ(world.asker().Put("q/b", "v"), absl::OkStatus());
}

TEST_P(QuotaWorld, TheLastTotalAppliesUntilAllGroupsHaveMeasured) {
  ScenarioWorld world(Layout{.seed = GetParam(), .cuts = {"q/m"}});
  ASSERT_TRUE(world.Fill("q/a", 22, 50'000).ok());
  SetQuota(world, "q/", kQuotaBytesMin);
  world.Elapse(seconds(15));
  std::vector<uint64_t> all;
  for (const auto& [id, store] : world.stores()) all.push_back(store->id().value());
  world.Crash(all);
  world.StartAll();
  ASSERT_TRUE(world.Await([&] {
    if (world.state() == nullptr) return false;
    const auto entry = world.Leader()->node().quotas()->Reported().quotas(0);
    EXPECT_EQ(entry.state(), "full");
    return entry.complete();
  }));
  EXPECT_FALSE(world.asker().Put("q/z", "v").ok());
}

// Each write is retried for 15 s, while either its responses or its requests are lost.
TEST_P(QuotaWorld, AFullQuotaAdmitsOnlyTheRetryOfAnAppliedWrite) {
  constexpr Node kClient = 3000;
  ScenarioWorld world(Layout{.seed = GetParam()});
  SetQuota(world, "q/", kQuotaBytesMin);
  ASSERT_TRUE(ReportsBecomeExact(world));
  Asker client(&world, kClient, 3);
  ASSERT_EQ(client.Put("q/first", "v"), absl::OkStatus());
  auto put = [&](const std::string& key, size_t bytes, bool arrives) {
    for (Node store = 1; store <= 3; ++store)
      world.network().Cut(arrives ? store : kClient, arrives ? kClient : store);
    world.scheduler().After(seconds(15), [&world] { world.network().MendAll(); });
    return client.Put(key, std::string(bytes, 'v'), seconds(60));
  };
  EXPECT_EQ(put("q/large", kQuotaBytesMin + 200'000, /*arrives=*/true), absl::OkStatus());
  EXPECT_FALSE(put("q/small", 1, /*arrives=*/false).ok());
  EXPECT_TRUE(absl::IsNotFound(client.Get("q/small").status()));
}

// The leader does not otherwise search the history for a write with such a recent token.
TEST_P(QuotaWorld, AnImmediateRetryGetsTheResultOfTheWriteThatFilledTheQuota) {
  ScenarioWorld world(Layout{.seed = GetParam()});
  SetQuota(world, "q/", kQuotaBytesMin);
  ASSERT_TRUE(ReportsBecomeExact(world));
  ASSERT_EQ(world.asker().Put("q/first", "v"), absl::OkStatus());
  const GroupId owner = world.OwnerOf("q/large");
  shard::DataGroup& group = *world.Leader(owner)->node().groups().Find(owner)->group;
  const std::string value(kQuotaBytesMin + 200'000, 'v');
  shard::Command write{.writer = {ClientId(77), Sequence(1)}, .token = group.meta().clock};
  write.operations.push_back(
      {.key = "q/large", .value = value, .crc32c = ValueChecksum("q/large", value)});
  auto submit = [&] {
    std::optional<absl::StatusOr<shard::CommandResult>> result;
    group.Submit(write, [&result](auto response) { result = std::move(response); });
    KVD_CHECK(world.Await([&] { return result.has_value(); }));
    return *result;
  };
  const auto first = submit();
  ASSERT_TRUE(first.ok() && first->status.ok()) << first.status();
  write.attempt = 2;
  const auto retry = submit();
  ASSERT_EQ(retry.status(), absl::OkStatus());
  EXPECT_TRUE(retry->duplicate);
  EXPECT_EQ(retry->version, first->version);
  write.writer.sequence = Sequence(2);
  EXPECT_FALSE(submit().ok());
}

TEST(QuotaAccount, TheLastTotalRefusesWritesOfAGroupThatHasMeasuredLittle) {
  shard::QuotaAccount account;
  account.quota = {"q/", kQuotaBytesMin};
  EXPECT_TRUE(account.CheckWrite().ok());
  account.last_live = kQuotaBytesMin;
  EXPECT_FALSE(account.CheckWrite().ok());
}

INSTANTIATE_TEST_SUITE_P(Seeds, QuotaWorld, testing::Range<uint64_t>(1, 21));

}  // namespace
}  // namespace kvd::sim
