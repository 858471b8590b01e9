// Backup schedules. BackupAuditor checks every record and every change of a target, in addition to
// the expectations of each test.
#include <algorithm>
#include <functional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/controller/backup/schedule_rules.h"
#include "tests/sim/backup/schedule_calls.h"
#include "tests/sim/backup/schedule_work.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using node::ScheduleRecord;
using std::chrono::seconds;
using testing::HasSubstr;

constexpr char kTarget[] = "s3://bucket/backups";

// A backup each second, and no second full backup.
v1::BackupSchedule EverySecond(const std::string& target = kTarget) {
  v1::BackupSchedule schedule;
  schedule.set_target(target);
  schedule.set_every_s(1);
  schedule.set_full_every_s(10'000);
  schedule.set_history_percent(10);
  return schedule;
}

v1::BackupSchedule OnRequest(const std::string& target = kTarget) {
  v1::BackupSchedule schedule = EverySecond(target);
  schedule.set_every_s(0);
  schedule.set_keep_history_s(3600);
  return schedule;
}

// History that no schedule pins is discarded after two seconds.
class Schedules : public testing::Test {
 protected:
  explicit Schedules(const Layout& layout = {.retention = seconds(2)}) : world_(layout) {}

  void SetUp() override {
    for (const char* prefix : {"a", "p"}) ASSERT_TRUE(world_.Fill(prefix, 20, 300).ok());
  }
  void TearDown() override {
    world_.Finish();
    auditor_.CheckRows();
  }

  const ScheduleRecord& record() { return auditor_.record(kTarget); }
  uint64_t Now() { return ListSchedules(world_, random_).now(); }

  void Set(const v1::BackupSchedule& schedule) {
    v1::ChangeScheduleRequest change;
    *change.mutable_set() = schedule;
    ChangeSchedule(world_, random_, change);
  }

  // Returns the timestamp that the backup must reach.
  uint64_t Request(bool full, const std::string& target = kTarget) {
    v1::ChangeScheduleRequest change;
    change.mutable_back_up()->set_target(target);
    change.mutable_back_up()->set_full(full);
    change.mutable_back_up()->set_keep_history_s(3600);
    return ChangeSchedule(world_, random_, change).requested();
  }

  bool Await(const std::function<bool()>& condition) {
    return world_.Await(condition, seconds(90));
  }
  bool AwaitRestorable(uint64_t timestamp, const std::string& target = kTarget) {
    return Await([&] { return auditor_.record(target).restorable() >= timestamp; });
  }

  // Writes a key of each group.
  void Write(size_t value_bytes = 10) {
    std::string value = absl::StrCat(++writes_);
    value.resize(value_bytes, '.');
    for (const char* key : {"a0", "p0"}) ASSERT_TRUE(world_.asker().Put(key, value).ok());
  }
  // Writes five times a second, for at most a minute.
  bool WriteUntil(const std::function<bool()>& condition, size_t value_bytes = 10) {
    for (int i = 0; i < 300; ++i) {
      Write(value_bytes);
      if (world_.Await(condition, milliseconds(200))) return true;
    }
    return false;
  }

  // The history below this timestamp may be discarded.
  uint64_t Granted() {
    if (world_.state() == nullptr) return 0;
    const node::LocalGroup* local =
        world_.Leader()->node().groups().Find(shardctrler::kControllerGroup);
    return local->jobs->state().ids().granted.value();
  }

  // Returns when the scheduled verification has detected it.
  void CorruptCurrentChain() {
    ASSERT_TRUE(WriteUntil([this] { return auditor_.Corrupt(kTarget, random_); }));
    ASSERT_TRUE(WriteUntil([this] { return !record().verified().error().empty(); }));
  }

  ScenarioWorld world_;
  BackupAuditor auditor_{&world_};
  Random random_{1};
  int writes_ = 0;
};

struct SchedulePhase {
  const char* name;
  bool (*reached)(const ScheduleRecord&);
};

constexpr SchedulePhase kPhases[] = {
    {"Claim", [](const ScheduleRecord& r) { return r.revision() != 0; }},
    {"FullBackup", [](const ScheduleRecord& r) { return r.next().has_run(); }},
    {"FullCommit",
     [](const ScheduleRecord& r) {
       return r.next().has_run() && node::AreDone(r.next().run().parts());
     }},
    {"IncrementalBackup", [](const ScheduleRecord& r) { return r.chain().has_run(); }},
    {"IncrementalCommit",
     [](const ScheduleRecord& r) {
       return r.chain().has_run() && node::AreDone(r.chain().run().parts());
     }},
    {"TwoChains", [](const ScheduleRecord& r) { return r.has_chain() && r.next().has_run(); }},
    {"Verification", [](const ScheduleRecord& r) { return r.has_verification(); }},
    {"SavingHashes",
     [](const ScheduleRecord& r) {
       return r.has_verification() && node::AreDone(r.verification().chain_parts()) &&
              node::AreDone(r.verification().cluster_parts());
     }},
    {"Deletion", [](const ScheduleRecord& r) { return r.prune_below() != 0; }},
};

class SchedulePhases : public Schedules, public testing::WithParamInterface<SchedulePhase> {};

TEST_P(SchedulePhases, ANewLeaderContinues) {
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_full_every_s(3);
  schedule.set_keep_s(2);
  world_.targets().encrypted = true;
  world_.StartClients(1);
  Set(schedule);
  ASSERT_TRUE(Await([this] { return GetParam().reached(record()); }));
  world_.Leader()->Crash();
  const uint64_t pruned = world_.report().chains_pruned;
  EXPECT_TRUE(AwaitRestorable(Now()));
  EXPECT_TRUE(Await([&] { return world_.report().chains_pruned > pruned + 1; }));
  EXPECT_EQ(record().abandoned_reason(), "");
}

INSTANTIATE_TEST_SUITE_P(, SchedulePhases, testing::ValuesIn(kPhases),
                         [](const auto& phase) { return phase.param.name; });

TEST_F(Schedules, TheOldChainKeepsItsIntervalDuringALongFullBackup) {
  ASSERT_TRUE(world_.Fill("b", 100, 1000).ok());
  v1::BackupSchedule schedule = EverySecond();
  Set(schedule);
  ASSERT_TRUE(AwaitRestorable(Now()));
  const uint64_t old_chain = record().chain().handle().id();
  schedule.set_bytes_per_second(4096);
  Set(schedule);
  const uint64_t requested = Request(/*full=*/true);
  uint64_t lag_ms_max = 0;
  auto switched = [&] {
    const Timestamp now(TimestampFromMillis(world_.Leader()->process().loop->WallMillis()));
    const Timestamp restorable = std::min(now, Timestamp(record().restorable()));
    lag_ms_max = std::max(lag_ms_max, MillisOf(now) - MillisOf(restorable));
    return record().chain().handle().id() != old_chain;
  };
  ASSERT_TRUE(WriteUntil(switched));
  EXPECT_GT(Now(), node::PlusSeconds(requested, 20));
  // The wall clocks of the stores differ by up to two seconds.
  EXPECT_LT(lag_ms_max, 5000u);
  EXPECT_TRUE(AwaitRestorable(Now()));
}

TEST_F(Schedules, AReadOfTheTargetKeepsItsRate) {
  Set(EverySecond());
  ASSERT_TRUE(AwaitRestorable(Now()));
  internal::v1::BackupTask task;
  task.set_id(1);
  task.set_target(kTarget);
  task.mutable_get()->set_name("MARKER");
  task.mutable_get()->set_length(1000);
  task.set_bytes_per_second(2);
  const MonotonicTime began = world_.scheduler().now();
  const uint64_t before = Now();
  const size_t bytes = RunBackupTask(world_, *world_.Leader(), task).data().size();
  ASSERT_GE(bytes, 24u);
  EXPECT_GE(world_.scheduler().now() - began, seconds(bytes / 2 - 1));
  // The schedule has its own rate.
  EXPECT_GT(record().restorable(), node::PlusSeconds(before, 8));
}

TEST_F(Schedules, AnOutageKeepsTheHistoryAndTheChain) {
  Set(EverySecond());
  ASSERT_TRUE(AwaitRestorable(Now()));
  const uint64_t chain = record().chain().handle().id();
  world_.targets().faults.outage = true;
  const MonotonicTime end = world_.scheduler().now() + seconds(20);
  ASSERT_TRUE(WriteUntil([&] { return world_.scheduler().now() >= end; }));
  EXPECT_LE(Granted(), record().restorable());
  EXPECT_THAT(ListSchedules(world_, random_).schedules(0).error(), HasSubstr("simulated failure"));
  world_.targets().faults.outage = false;
  EXPECT_TRUE(AwaitRestorable(Now()));
  EXPECT_EQ(record().chain().handle().id(), chain);
}

TEST_F(Schedules, ALongAttemptAfterAShortOutageIsNoFailure) {
  ASSERT_TRUE(world_.Fill("b", 100, 1000).ok());
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_bytes_per_second(2048);
  Set(schedule);
  ASSERT_TRUE(Await([this] { return record().next().has_run(); }));
  auto status = [this] { return ListSchedules(world_, random_).schedules(0); };
  world_.targets().faults.outage = true;
  while (status().error().empty()) world_.Elapse(milliseconds(100));
  world_.targets().faults.outage = false;
  for (int i = 0; i < 20; ++i) {
    world_.Elapse(seconds(1));
    EXPECT_LT(status().failing_s(), 5u);
  }
}

TEST_F(Schedules, TheChainIsAbandonedAtTheHistoryLimit) {
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_history_percent(0.02);  // 600 kB
  Set(schedule);
  ASSERT_TRUE(AwaitRestorable(Now()));
  auditor_.AllowHistoryLimit();
  world_.targets().faults.outage = true;
  ASSERT_TRUE(WriteUntil([this] { return !record().has_chain(); }, /*value_bytes=*/2000));
  EXPECT_THAT(record().abandoned_reason(), HasSubstr("the history grew"));
  EXPECT_THAT(record().abandoned_reason(), HasSubstr("simulated failure"));
  // No new chain pins history while the target is unavailable.
  const uint64_t later = node::PlusSeconds(Now(), 5);
  EXPECT_TRUE(WriteUntil([&] { return Granted() > later; }));
  world_.targets().faults.outage = false;
  EXPECT_TRUE(AwaitRestorable(Now()));
  EXPECT_EQ(auditor_.Chains(kTarget).size(), 2u);
}

// A leader whose clock was ahead has issued a timestamp that no log contains.
TEST_F(Schedules, ABackupFarAheadOfTheClocksSurvivesARestart) {
  Set(EverySecond());
  ASSERT_TRUE(AwaitRestorable(Now()));
  const uint64_t ahead = node::PlusSeconds(Now(), 600);
  NodeStore* leader = world_.Leader();
  leader->process().loop->Post(
      [leader, ahead] { leader->node().issued()->Hear(Timestamp(ahead)); });
  ASSERT_TRUE(Await([&] { return record().chain().run().timestamp() >= ahead; }));
  world_.Crash({1, 2, 3});
  world_.StartAll();
  EXPECT_TRUE(AwaitRestorable(ahead));
}

TEST_F(Schedules, ARemovedScheduleReleasesItsHistory) {
  Set(OnRequest());
  ASSERT_TRUE(AwaitRestorable(Request(/*full=*/true)));
  const uint64_t last = record().restorable();
  const MonotonicTime end = world_.scheduler().now() + seconds(10);
  ASSERT_TRUE(WriteUntil([&] { return world_.scheduler().now() >= end; }));
  EXPECT_EQ(Granted(), last);
  v1::ChangeScheduleRequest change;
  change.set_remove(kTarget);
  ChangeSchedule(world_, random_, change);
  EXPECT_TRUE(WriteUntil([&] { return Granted() > node::PlusSeconds(last, 10); }));
  EXPECT_EQ(auditor_.Chains(kTarget).size(), 1u);
}

TEST_F(Schedules, ACorruptChainIsFollowedByANewOne) {
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_verify_every_s(3);
  schedule.set_keep_s(1);
  Set(schedule);
  ASSERT_NO_FATAL_FAILURE(CorruptCurrentChain());
  const uint64_t corrupt = record().verified().chain();
  EXPECT_EQ(record().restorable(), 0u);
  EXPECT_THAT(record().abandoned_reason(), HasSubstr("failed its verification"));
  ASSERT_TRUE(WriteUntil([this] { return record().verified().error().empty(); }));
  EXPECT_GT(record().verified().chain(), corrupt);
  EXPECT_TRUE(Await([&] { return auditor_.Chains(kTarget).front() != corrupt; }));
}

TEST_F(Schedules, RestorableFallsBackToThePreviousChain) {
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_verify_every_s(3);
  Set(schedule);
  ASSERT_TRUE(AwaitRestorable(Now()));
  const uint64_t first = record().chain().handle().id();
  Request(/*full=*/true);
  ASSERT_TRUE(WriteUntil([&] { return record().chain().handle().id() != first; }));
  ASSERT_NO_FATAL_FAILURE(CorruptCurrentChain());
  EXPECT_GE(record().restorable(), first);
  EXPECT_LT(record().restorable(), record().verified().chain());
}

TEST_F(Schedules, RestorableDoesNotFallBackToADeletedChain) {
  v1::BackupSchedule schedule = EverySecond();
  schedule.set_verify_every_s(3);
  schedule.set_keep_s(1);
  Set(schedule);
  ASSERT_TRUE(AwaitRestorable(Now()));
  Request(/*full=*/true);
  ASSERT_TRUE(WriteUntil([this] { return world_.report().chains_pruned != 0; }));
  ASSERT_NO_FATAL_FAILURE(CorruptCurrentChain());
  EXPECT_EQ(record().restorable(), 0u);
}

// The history exceeds the 4 MiB that a task reverses in memory, and takes it longer than 10 s.
TEST_F(Schedules, TheHistoryOfAHotKeySpansSeveralTasks) {
  v1::BackupSchedule schedule = OnRequest();
  schedule.set_bytes_per_second(200'000);
  Set(schedule);
  ASSERT_TRUE(AwaitRestorable(Request(/*full=*/true)));
  for (int i = 0; i < 48; ++i)
    ASSERT_TRUE(world_.asker().Put("a1", absl::StrCat(i, std::string(100'000, '.'))).ok());
  Write();
  const uint64_t requested = Request(/*full=*/false);
  ASSERT_TRUE(Await([this] {
    const auto& parts = record().chain().run().parts();
    return !parts.empty() && parts[0].next_key() == "a1" && parts[0].next_after() != 0;
  }));
  world_.Leader()->Crash();
  EXPECT_TRUE(AwaitRestorable(requested));
  EXPECT_EQ(auditor_.Chains(kTarget).size(), 1u);
}

// The accounts of Transfers are in both groups.
class SchedulesBesideTransfers : public Schedules {
 protected:
  SchedulesBesideTransfers() : Schedules({.cuts = {"k3"}}) {}

  Transfers first_{&world_.scheduler(), &world_.network(), 2100, 3};
  Transfers second_{&world_.scheduler(), &world_.network(), 2101, 3};
};

// A prepared transaction can still commit below the timestamp of a backup.
TEST_F(SchedulesBesideTransfers, BackupsWaitForPreparedTransactions) {
  Set(OnRequest());
  world_.network().faults.delay_max = milliseconds(20);
  first_.Start();
  second_.Start();
  for (int i = 0; i < 150; ++i) ASSERT_TRUE(AwaitRestorable(Request(/*full=*/i % 10 == 0)));
  first_.Stop();
  second_.Stop();
  EXPECT_TRUE(Await([this] { return first_.idle() && second_.idle(); }));
  EXPECT_GT(first_.moved(), 10u);
}

// A verification has more parts than the stores run at a time.
class SchedulesOfManyParts : public Schedules {
 protected:
  SchedulesOfManyParts()
      : Schedules({.cuts = {"a1", "a2", "a3", "a4", "a5", "a6", "a7", "p1", "p2", "p3", "p4"}}) {}
};

TEST_F(SchedulesOfManyParts, SimultaneousVerificationsReadTheirOwnTargets) {
  const std::vector<std::string> targets = {kTarget, "file:///backups"};
  for (const std::string& target : targets) {
    ASSERT_TRUE(world_.Fill("p", 20, 100 + target.size()).ok());
    v1::BackupSchedule schedule = OnRequest(target);
    schedule.set_verify_every_s(5);
    Set(schedule);
    ASSERT_TRUE(AwaitRestorable(Request(/*full=*/true, target), target));
    ASSERT_TRUE(Await([&] { return auditor_.record(target).has_verified(); }));
  }
  world_.Crash({1, 2, 3});
  world_.Elapse(seconds(10));
  world_.StartAll();
  const uint64_t verified = world_.report().chains_verified;
  EXPECT_TRUE(Await([&] { return world_.report().chains_verified >= verified + 4; }));
}

// Data keys and nonces are not drawn from the seed.
ScheduleRecord RecordWithChain(uint64_t id, uint64_t last) {
  ScheduleRecord record;
  *record.mutable_schedule() = EverySecond();
  record.mutable_chain()->mutable_handle()->set_id(id);
  record.mutable_chain()->set_last(last);
  record.set_last_full(id);
  return record;
}

void ReportVerified(uint64_t timestamp, const std::string& error, ScheduleRecord* record) {
  v1::BackupVerification verified;
  verified.set_chain(record->last_full());
  verified.set_timestamp(timestamp);
  verified.set_error(error);
  node::RecordVerification(verified, Timestamp(1000), record);
}

TEST(ScheduleRules, AReportedDefectStopsTheRetention) {
  ScheduleRecord record = RecordWithChain(100, 300);
  record.mutable_verification()->set_chain(100);
  record.set_prune_below(100);
  ReportVerified(300, "corrupt", &record);
  EXPECT_FALSE(record.has_verification());
  EXPECT_EQ(record.prune_below(), 0u);
}

TEST(ScheduleRules, AnOlderChainStaysWhileItHasTheNewestBackup) {
  ScheduleRecord record = RecordWithChain(100, 100);
  record.mutable_schedule()->set_keep_s(1);
  record.set_restorable(200);  // by the older chain
  record.set_expired(true);
  record.mutable_verification()->set_chain(100);
  record.mutable_verification()->set_timestamp(100);
  node::EndVerification("", TimestampFromMillis(3'600'000), &record);
  EXPECT_EQ(record.prune_below(), 100u);
  EXPECT_EQ(record.prune_cutoff(), 101u);
}

TEST(ScheduleRules, APassBeforeTheDefectDoesNotHideIt) {
  ScheduleRecord record = RecordWithChain(100, 300);
  ReportVerified(300, "corrupt", &record);
  ReportVerified(200, "", &record);
  EXPECT_EQ(record.verified().error(), "corrupt");
  ReportVerified(300, "", &record);
  EXPECT_EQ(record.verified().error(), "");
}

TEST(ScheduleReplay, EncryptionDoesNotChangeTheEvents) {
  auto run = [](uint64_t seed) {
    World world({.seed = seed, .duration = seconds(5)});
    ScheduleWork work(&world, seed);
    world.targets().encrypted = true;
    return world.Run(&work).ToString();
  };
  for (uint64_t seed = 1; seed <= 2; ++seed) EXPECT_EQ(run(seed), run(seed));
}

}  // namespace
}  // namespace kvd::sim
