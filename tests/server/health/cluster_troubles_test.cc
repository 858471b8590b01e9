// What the controller's leader makes of silent stores, full disks and operations, on a cluster that
// does as it is told. The released version showed a dead store and its groups as "serving".
#include "server/health/cluster_troubles.h"

#include "gmock/gmock.h"
#include "server/health/background_troubles.h"
#include "tests/shardctrler/obedient_cluster.h"

namespace kvd::health {
namespace {

using shardctrler::StateCommand;
using shardctrler::StoreNumber;
using shardctrler::StoreState;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class ClusterTroubles : public shardctrler::ObedientCluster {
 protected:
  ClusterTroubles() {
    health_.state = &state();
    health_.load = &load_;
    health_.program_version = state().identity().version;
  }
  // Stores 1 to `stores`, one data group of three.
  void Grow(uint64_t stores) {
    Do(shardctrler::SetCommand("groups-max", 1));
    for (uint64_t n = 2; n <= stores; ++n) Join({StoreNumber(n)});
    Settle();
    for (uint64_t n = 1; n <= stores; ++n) Report(n, /*disk_low=*/false);
    load_.NoteLeads(StoreId(1), {kData, shardctrler::kControllerGroup});
  }
  void Report(uint64_t store, bool disk_low) {
    shardctrler::StoreReport report;
    report.disk_free = 5 << 20;
    report.disk_size = 90 << 20;
    report.disk_low = disk_low;
    load_.Note(StoreId(store), report);
  }
  std::vector<std::string> Names() const {
    std::vector<std::string> names;
    for (const Trouble& t : TroublesOf(health_)) names.push_back(t.name());
    return names;
  }
  // Stores of the data group, as it was made.
  StoreId Holder(size_t i) const { return state().FindGroup(kData)->replicas[i].store; }

  static constexpr GroupId kData{2};
  shardctrler::ClusterLoad load_;
  ClusterView health_;
};

TEST_F(ClusterTroubles, NoneInAWholeCluster) {
  Grow(3);
  EXPECT_THAT(Names(), IsEmpty());
  EXPECT_EQ(ConditionOf(health_, StoreId(2)), "serving");
  EXPECT_EQ(ConditionOf(health_, kData), "serving");
}

TEST_F(ClusterTroubles, OneStoreIsEnoughForOneStore) { EXPECT_THAT(Names(), IsEmpty()); }

TEST_F(ClusterTroubles, ADeadStoreDoesNotServe) {
  Grow(3);
  health_.silent[StoreId(2)] = seconds(12);
  EXPECT_EQ(ConditionOf(health_, StoreId(2)), "silent for 12 s");
  EXPECT_EQ(ConditionOf(health_, kData), "serving") << "two of three do";
  auto troubles = TroublesOf(health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].name(), "store-down");
  EXPECT_THAT(troubles[0].what(), HasSubstr("has not responded for 12 s, and holds 2 replicas"));
}

TEST_F(ClusterTroubles, AGroupWithoutMajorityDoesNotServe) {
  Grow(3);
  health_.silent[StoreId(1)] = health_.silent[StoreId(2)] = seconds(12);
  EXPECT_EQ(ConditionOf(health_, kData), "without a majority");
  EXPECT_THAT(Names(), ElementsAre("group-without-majority", "group-without-majority", "store-down",
                                   "store-down"));
}

TEST_F(ClusterTroubles, AGroupWhoseStoresAreGoneIsLost) {
  Grow(5);
  Do(StateCommand(Holder(0).value(), StoreState::kGone, /*lost=*/true));
  EXPECT_THAT(Names(), testing::Contains("replicas-missing"));
  Do(StateCommand(Holder(1).value(), StoreState::kGone, /*lost=*/true));
  EXPECT_EQ(ConditionOf(health_, kData), "lost");
  EXPECT_THAT(Names(), testing::Contains("group-lost"));
}

TEST_F(ClusterTroubles, ReplicasAreMissingAlthoughNoStoreCanTakeThem) {
  Grow(3);
  Do(StateCommand(3, StoreState::kGone, /*lost=*/true));
  EXPECT_THAT(Names(), testing::Contains("replicas-missing"));
}

TEST_F(ClusterTroubles, AGroupThatNobodyLeads) {
  Grow(3);
  load_.NoteLeads(StoreId(1), {shardctrler::kControllerGroup});
  EXPECT_EQ(ConditionOf(health_, kData), "without a leader");
  health_.leaderless[kData] = seconds(2);
  EXPECT_THAT(Names(), IsEmpty()) << "the next one may not have told yet";
  health_.leaderless[kData] = seconds(4);
  EXPECT_THAT(Names(), ElementsAre("group-without-leader"));
  health_.knows_leaders = false;
  EXPECT_EQ(ConditionOf(health_, kData), "serving") << "a new controller was told of no leader yet";
}

TEST_F(ClusterTroubles, ADownStoreIsReplacedOnlyWhereThereIsRoom) {
  Grow(4);
  health_.silent[Holder(0)] = seconds(400);
  EXPECT_THAT(Names(), ElementsAre("store-down")) << "the fourth store can take its replicas";
  for (uint64_t n = 1; n <= 4; ++n) Report(n, /*disk_low=*/true);
  EXPECT_THAT(Names(), testing::Contains("no-room-to-repair"));
}

TEST_F(ClusterTroubles, ADrainIsNotStuckOnAGroupWithASpareReplica) {
  Grow(5);
  ASSERT_EQ(state().FindGroup(shardctrler::kControllerGroup)->replicas.size(), 5u);
  Do(StateCommand(1, StoreState::kDraining));
  EXPECT_THAT(Names(), IsEmpty());
}

TEST_F(ClusterTroubles, TheStoreWhoseCaDiffersFromMostIsNamed) {
  Grow(3);
  health_.authorities[StoreId(1)] = health_.authorities[StoreId(3)] = {{7}, {7, 8}};
  health_.authorities[StoreId(2)] = {{8}, {7, 8}};
  EXPECT_THAT(Names(), IsEmpty()) << "a step of a CA's replacement";
  health_.authorities[StoreId(2)] = {{8}, {8}};
  auto troubles = TroublesOf(health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_THAT(troubles[0].what(), HasSubstr("store 2 has a ca.crt that lacks the CA of store 1"));
  health_.authorities.erase(StoreId(3));
  EXPECT_THAT(Names(), ElementsAre("certificate-mismatch", "certificate-mismatch"));
}

TEST_F(ClusterTroubles, AYoungPinIsReportedOnlyIfItKeepsHistoryOnAFullDisk) {
  Grow(3);
  BackgroundView view;
  view.now = TimestampFromMillis(4'000'000);
  view.pins = {{"nightly", TimestampFromMillis(1'000'000), /*blocks=*/true},
               {"recent", TimestampFromMillis(3'999'000), /*blocks=*/false}};
  EXPECT_THAT(TroublesOf(view, health_), IsEmpty());
  Report(2, /*disk_low=*/true);
  auto troubles = TroublesOf(view, health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].what(),
            "pin \"nightly\" keeps 3000 s of history, and store 2 has only 5 MiB free");
}

TEST_F(ClusterTroubles, AStandingJobIsBehindAfterSeveralOfItsRunsAndTheStallTime) {
  BackgroundView view;
  view.now = TimestampFromMillis(2'000'000);
  view.standing_jobs = {{4, TimestampFromMillis(1'000'000), /*took_ms=*/300'000},
                        {5, TimestampFromMillis(1'000'000), /*took_ms=*/2'000}};
  auto troubles = TroublesOf(view, health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].name(), "standing-job-behind");
  EXPECT_EQ(troubles[0].command(), "kvctl job show 5");
}

TEST_F(ClusterTroubles, JobsThatWaitForAMinuteAreReportedTogether) {
  BackgroundView view;
  view.waiting_jobs = {.count = 3, .longest_id = 7, .longest_s = 59};
  EXPECT_TRUE(TroublesOf(view, health_).empty());
  view.waiting_jobs.longest_s = 60;
  auto troubles = TroublesOf(view, health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].what(), "job 7 has been waiting to run for 60 s; 3 jobs are waiting");
}

TEST_F(ClusterTroubles, APeriodicBackupThatHasStoppedIsOverdue) {
  BackgroundView view;
  v1::BackupList::Directory* directory = view.backups.add_directories();
  directory->mutable_report()->set_state(v1::BackupReport::COMPLETED);
  directory->set_reported(TimestampFromMillis(1'000'000).value());
  view.now = TimestampFromMillis(2'000'000);
  EXPECT_THAT(TroublesOf(view, health_), IsEmpty()) << "a single backup is never due again";
  directory->mutable_report()->set_interval_s(401);
  EXPECT_THAT(TroublesOf(view, health_), IsEmpty());
  directory->mutable_report()->set_interval_s(400);
  auto troubles = TroublesOf(view, health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].name(), "backup-overdue");
}

TEST_F(ClusterTroubles, ADiskThatIsLow) {
  Grow(3);
  Report(2, /*disk_low=*/true);
  EXPECT_EQ(ConditionOf(health_, StoreId(2)), "serving, disk low");
  EXPECT_THAT(Names(), ElementsAre("disk-low"));
}

TEST_F(ClusterTroubles, AnOperationThatDoesNotGetOn) {
  Grow(3);
  OperationId id = Do(shardctrler::OpenCommand(shardctrler::SplitOf(
                          state().shards().shards().begin()->second.id.value(), "m")))
                       .operation;
  uint64_t opened = MillisOf(state().FindOperation(id)->changed);
  health_.now_ms = opened + 90'000;
  EXPECT_THAT(Names(), IsEmpty()) << "it may take long";
  health_.obstacles[id] = "group 2 has no leader";
  auto troubles = TroublesOf(health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].command(), absl::StrCat("kvctl op show ", id.value()));
  EXPECT_THAT(troubles[0].what(), HasSubstr("for 90 s: group 2 has no leader"));
  health_.obstacles.clear();
  health_.now_ms = opened + uint64_t{40} * 60'000;
  EXPECT_THAT(Names(), ElementsAre("operation-stuck"));
}

TEST_F(ClusterTroubles, AnUpgradeThatIsNotFinishedIsANotice) {
  Grow(3);
  health_.program_version = state().identity().version + 1;
  auto troubles = TroublesOf(health_);
  ASSERT_EQ(troubles.size(), 1u);
  EXPECT_EQ(troubles[0].name(), "upgrade-unfinished");
  EXPECT_LT(troubles[0].severity(), Trouble::WARNING);
}

}  // namespace
}  // namespace kvd::health
