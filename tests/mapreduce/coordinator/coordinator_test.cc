// The coordinator's assignments and its handling of failures, step by step.
#include "mapreduce/coordinator/coordinator.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "tests/mapreduce/coordinator/coordinator_fixture.h"

namespace kvd::jobs {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

TEST_F(CoordinatorTest, ANewLeaderWaitsForALeaseAndAdoptsWhatRuns) {
  Lead();
  Submit();
  Pass(seconds(1));
  AttemptId first = Ask(1, 1).start.at(0).id;  // nobody else can have begun with it
  Lead();
  Pass(seconds(4));
  EXPECT_TRUE(Ask(2, 2).start.empty());
  Lead();
  PollAnswer answer = Ask(1, 2, {{first, 30}});
  EXPECT_TRUE(answer.start.empty() && answer.cancel.empty());
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->phases[0].bytes_done, 30u);
  Pass(seconds(5));
  ASSERT_EQ(coordinator_->attempts().count(first), 0u) << "its store was silent for a lease";
  std::vector<Assignment> start = Ask(2, 2).start;
  ASSERT_EQ(start.size(), 1u) << "the other task's data is elsewhere";
  EXPECT_GT(start[0].id.number, first.number);
}

TEST_F(CoordinatorTest, AFunctionThatThereIsNotIsToldAtOnce) {
  Lead();
  JobSpec spec;
  spec.name = "j";
  spec.inputs = {{"k", "l"}};
  spec.map = {CodeKind::kBuiltin, "werds", {}};
  absl::Status told;
  coordinator_->Submit(spec, 1, [&](const absl::StatusOr<JobId>& id) { told = id.status(); });
  EXPECT_EQ(told.message(), "map: there is no built-in function werds");
  EXPECT_TRUE(port_.calls.empty());
}

TEST_F(CoordinatorTest, AnEmptyInputFailsTheJobUnlessItIsAllowed) {
  for (uint64_t job : {1, 2}) {
    Lead();
    JobSpec spec;
    spec.name = "j";
    spec.inputs = {{"k", "l"}};
    spec.map = {CodeKind::kBuiltin, "words", {}};
    spec.version_2 = true;
    spec.allow_empty = job == 2;
    coordinator_->Submit(spec, ++nonce_, [](const absl::StatusOr<JobId>&) {});
    Pass(seconds(6));
    for (uint64_t store : {1, 2}) {
      AttemptResult done = DoneOf(Ask(store, 1).start.at(0).id);
      done.output.counters = {{"kvd.map_records", 0}, {"kvd.map_skipped", 0}};
      Ask(store, 0, {}, {done});
      Pass(milliseconds(200));
    }
    Pass(seconds(3));
    JobStatus status = *coordinator_->Status(JobId(job), now_);
    EXPECT_EQ(status.job.state, spec.allow_empty ? JobState::kDone : JobState::kFailed);
    if (spec.allow_empty) continue;
    EXPECT_THAT(status.reason, testing::HasSubstr("an input is empty: no key begins with \"k\""));
  }
}

TEST_F(CoordinatorTest, AnOutputThatIsTooLargeGoesToFiles) {
  Staged large;
  large.to_files = "it is too large";
  port_.staged = large;
  JobStatus status = WholeJob();
  EXPECT_EQ(status.spec->output.kind, OutputKind::kJsonLines);
  EXPECT_EQ(status.job.state, JobState::kDone);
  EXPECT_EQ(status.reason, "it is too large");
}

TEST_F(CoordinatorTest, ABadRecordIsSkippedAfterTwoHits) {
  Lead();
  Submit();
  Pass(seconds(5));
  for (int i = 0; i < 2; ++i) {
    AttemptResult hit;
    Assignment a = Ask(1, 1).start.at(0);
    EXPECT_TRUE(a.skip.empty());
    hit.id = a.id;
    hit.outcome = Outcome::kBadRecord;
    hit.bad = {"k0", "no number"};
    Ask(1, 0, {}, {hit});
    Pass(milliseconds(600));
  }
  EXPECT_EQ(Ask(1, 1).start.at(0).skip, std::vector<std::string>{"k0"});
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->job.bad_records.size(), 1u);
}

TEST_F(CoordinatorTest, AMapWhoseOutputCantBeReadRunsAgainAndTheReduceIsNotBlamed) {
  port_.maps = 1;
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId map = Ask(1, 1).start.at(0).id;
  Ask(1, 0, {}, {DoneOf(map)});
  Pass(milliseconds(100));
  for (int i = 0; i < 2; ++i) {
    Assignment reduce = Ask(2, 1).start.at(0);
    ASSERT_EQ(reduce.sources.size(), 1u);
    EXPECT_EQ(reduce.sources[0].store, StoreId(1));
    AttemptResult failed;
    failed.id = reduce.id;
    failed.outcome = Outcome::kFetchFailed;
    failed.lost = {{0, map.number, false}};
    Ask(2, 0, {}, {failed});
    Pass(milliseconds(600));
    Ask(1, 0);
    EXPECT_EQ(jobs_.job(1).maps[0].losses, i == 1 ? 1u : 0u) << "one report may be a bad network";
  }
  EXPECT_TRUE(Ask(1, 1).start.empty()) << "not again where it could not be read";
  Pass(seconds(1));
  EXPECT_EQ(Ask(2, 1).start.at(0).id.task, map.task);
}

TEST_F(CoordinatorTest, AJobIsTakenToItsEnd) {
  JobStatus status = WholeJob();
  EXPECT_EQ(status.job.state, JobState::kDone);
  EXPECT_TRUE(status.job.clean);
  ASSERT_EQ(status.phases.size(), 2u);
  EXPECT_EQ(status.phases[0].bytes_done, 200u);
  EXPECT_EQ(status.phases[1].bytes_done, 80u);
}

// What it has on the disks may be what fills them.
TEST_F(CoordinatorTest, AJobWhoseOutputFindsTheDiskFullFails) {
  port_.staged = DiskFullError(StoreId(2), 10, 20);
  JobStatus status = WholeJob();
  EXPECT_EQ(status.job.state, JobState::kFailed);
  EXPECT_THAT(status.job.reason, HasSubstr("the disk of store 2 is nearly full: 10 bytes"));
  EXPECT_TRUE(status.job.clean);
}

// Nothing that was told is taken back, though the attempt and its leader are gone.
TEST_F(CoordinatorTest, ProgressDoesNotFall) {
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId id = Ask(1, 1).start.at(0).id;
  Ask(1, 1, {{id, 60}});
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->phases[0].bytes_done, 60u);
  Pass(seconds(2));
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->left_ms, 0u);
  PollAnswer answer = Ask(1, 1, {{id, 80}});
  JobStatus status = *coordinator_->Status(JobId(1), now_);
  EXPECT_EQ(status.phases[0].bytes, 200u);
  EXPECT_EQ(status.left_ms, 12'001u) << "20 B in 2 s, and 120 B are left";
  answer = Ask(1, 1, {{id, 80}});
  Ask(1, 1);
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->phases[0].bytes_done, 80u);
  Lead();
  marks_ = answer.marks;
  Ask(1, 1);
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->phases[0].bytes_done, 80u);
}

TEST_F(CoordinatorTest, AResultIsSettledOnceItIsLogged) {
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId id = Ask(1, 1).start.at(0).id;
  EXPECT_TRUE(Ask(1, 0, {}, {DoneOf(id)}).settled.empty());
  EXPECT_TRUE(Ask(1, 0, {}, {DoneOf(id)}).settled.empty());
  Pass(milliseconds(100));
  EXPECT_EQ(Ask(1, 0, {}, {DoneOf(id)}).settled, std::vector<AttemptId>{id});
  EXPECT_EQ(jobs_.job(1).maps_available, 1u);
}

TEST_F(CoordinatorTest, OfEqualJobsTheOneWithLessGoesFirstAndUrgentOnesBefore) {
  port_.maps = 6;
  Lead();
  Submit();
  Submit();
  Submit(5);
  Pass(seconds(6));
  std::map<JobId, int> got;
  for (const Assignment& a : Ask(2, 9).start) ++got[a.id.job];
  EXPECT_EQ(got[JobId(3)], 5);
  EXPECT_EQ(got[JobId(1)], 2);
  EXPECT_EQ(got[JobId(2)], 2);
}

TEST_F(CoordinatorTest, ASlowAttemptGetsABackupElsewhere) {
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId quick = Ask(1, 1).start.at(0).id;
  AttemptId slow = Ask(2, 1).start.at(0).id;
  Pass(milliseconds(500));
  Ask(1, 1, {}, {DoneOf(quick)});
  Pass(milliseconds(100));
  EXPECT_TRUE(Ask(1, 1, {}, {DoneOf(quick)}).start.empty());
  Ask(2, 1, {{slow, 5}});
  Pass(seconds(2));
  Ask(2, 1, {{slow, 6}});
  Set("backup-percent", 0);
  EXPECT_TRUE(Ask(1, 1).start.empty());
  Set("backup-percent", 10);
  std::vector<Assignment> backup = Ask(1, 1).start;
  ASSERT_EQ(backup.size(), 1u);
  EXPECT_EQ(backup[0].id.task, slow.task);
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->phases[0].repeats.backups, 1u);
  Ask(1, 1, {}, {DoneOf(backup[0].id)});
  Pass(milliseconds(100));
  EXPECT_EQ(Ask(2, 1, {{slow, 7}}).cancel, std::vector<AttemptId>{slow});
}

TEST_F(CoordinatorTest, ATaskThatFailsFourTimesFailsItsJob) {
  Lead();
  Submit();
  Pass(seconds(5));
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(jobs_.job(1).job.state, JobState::kRunning);
    AttemptResult failed;
    failed.id = Ask(1, 1).start.at(0).id;
    failed.reason = "out of memory";
    // Told twice, it counts once.
    EXPECT_EQ(Ask(1, 0, {}, {failed}).settled.size(), 1u);
    Ask(1, 0, {}, {failed});
    Pass(milliseconds(600));
  }
  EXPECT_EQ(jobs_.job(1).job.reason,
            "map-0 failed 4 times (limits.attempts is 4), the last time on store 1: out of memory");
  EXPECT_TRUE(jobs_.job(1).job.clean);
  EXPECT_EQ(Ask(1, 1).drop.at(0).job, JobId(1));
}

TEST_F(CoordinatorTest, WhatASilentStoreHasIsDoneAgain) {
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId id = Ask(1, 1).start.at(0).id;
  Ask(1, 0, {}, {DoneOf(id)});
  Pass(seconds(16));
  EXPECT_EQ(jobs_.job(1).maps[0].losses, 1u);
}

// On d46fcbf it ran on one store after the other, for ever.
TEST_F(CoordinatorTest, ATaskThatCrashesTwoStoresIsNotRunAThirdTime) {
  Lead();
  Submit();
  Pass(seconds(5));
  AttemptId first = Ask(1, 1).start.at(0).id;
  AttemptResult crash = CrashOf(1, first);
  PollAnswer answer = Ask(1, 2, {}, {crash});
  EXPECT_TRUE(answer.settled.empty()) << "the log does not know yet";
  EXPECT_TRUE(answer.start.empty() || answer.start[0].id.task != first.task);
  Pass(milliseconds(200));
  // Another leader knows it from the log.
  Lead();
  Pass(seconds(5));
  EXPECT_EQ(Ask(1, 0, {}, {crash}).settled.size(), 1u);
  Pass(seconds(1));
  AttemptId second = Ask(2, 2).start.at(0).id;
  EXPECT_EQ(second.task, first.task) << "a suspect goes first, and elsewhere";
  Ask(2, 0, {}, {CrashOf(2, second)});
  Pass(milliseconds(200));
  EXPECT_EQ(jobs_.job(1).job.state, JobState::kFailed);
  EXPECT_EQ(jobs_.job(1).job.reason,
            "map-0 (keys \"k\" to \"k1\") crashed the process of store 1 (signal 6, Aborted) and "
            "store 2 "
            "(signal 6, Aborted): it is not run again; kvctl job logs 1 may tell more");
}

TEST_F(CoordinatorTest, AfterACrashThatMayBeAnyonesEachOfThemRunsAlone) {
  port_.maps = 5;
  Lead();
  Submit();
  Pass(seconds(6));
  std::vector<Assignment> start = Ask(2, 2).start;
  ASSERT_EQ(start.size(), 2u);
  std::vector<AttemptResult> crashes = {CrashOf(2, start[0].id, Outcome::kCrashedNear),
                                        CrashOf(2, start[1].id, Outcome::kCrashedNear)};
  Ask(2, 0, {}, crashes);
  Pass(milliseconds(200));
  EXPECT_EQ(Ask(2, 0, {}, crashes).settled.size(), 2u);
  Pass(seconds(1));
  AttemptId first = Ask(1, 4).start.at(0).id;
  EXPECT_EQ(first.task, start[0].id.task);
  EXPECT_TRUE(Ask(1, 4, {{first, 0}}).start.empty());
  Ask(1, 0, {}, {DoneOf(first)});
  Pass(milliseconds(200));
  std::vector<Assignment> next = Ask(1, 4, {}, {DoneOf(first)}).start;
  ASSERT_EQ(next.size(), 1u);
  EXPECT_EQ(next[0].id.task, start[1].id.task);
  Ask(1, 0, {}, {DoneOf(next[0].id)});
  Pass(milliseconds(200));
  EXPECT_GE(Ask(2, 4).start.size(), 2u) << "the other tasks are no suspects";
}

// Kills are nobody's fault, however many there are.
TEST_F(CoordinatorTest, ATaskWhoseStoresAreKilledGoesOn) {
  port_.maps = 1;
  Lead();
  Submit();
  Pass(seconds(5));
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(Ask(1, 1).start.size(), 1u);
    ++restarts_[1];
    Ask(1, 0);
  }
  EXPECT_EQ(jobs_.job(1).job.state, JobState::kRunning);
}

TEST_F(CoordinatorTest, ATaskWhoseLastTwoStoresFellSilentWaitsForOneOfThem) {
  port_.maps = 1;
  Lead();
  Submit();
  Pass(seconds(7));
  ASSERT_EQ(Ask(1, 1).start.size(), 1u);
  Pass(seconds(7));
  ASSERT_EQ(Ask(2, 1).start.size(), 1u) << "a single one may have any reason";
  Pass(seconds(7));
  EXPECT_TRUE(Ask(3, 1).start.empty());
  EXPECT_EQ(coordinator_->Status(JobId(1), now_)->reason,
            "map-0 waits for store 1, 2: it was running there when the store stopped responding, "
            "and may be "
            "the cause");
  ++restarts_[2];
  Ask(2, 0);
  EXPECT_EQ(Ask(3, 1).start.size(), 1u) << "store 2 was killed, and did not crash";
  Pass(seconds(7));
  EXPECT_TRUE(Ask(4, 1).start.empty());
  Pass(std::chrono::minutes(5));
  EXPECT_EQ(Ask(4, 1).start.size(), 1u);
}

// Store 1 has two regular slots, and polls every 100 ms. Attempts are endless, except for the jobs
// in `task_time_`.
class SharesTest : public CoordinatorTest {
 protected:
  SharesTest() {
    port_.maps = 1;
    Set("jobs-at-once", 100);
    Lead();
    coordinator_->EnableShares();
  }
  JobId Add(const std::string& submitter, uint32_t priority = 0, const Destination& output = {}) {
    JobSpec spec{.name = "j",
                 .inputs = {{"k", "l"}},
                 .map = {CodeKind::kBuiltin, "words", {}},
                 .aggregator = Aggregator::kSum,
                 .output = output,
                 .priority = priority,
                 .allow_empty = true,
                 .version_2 = true,
                 .submitter = submitter};
    return jobs_.Apply({.kind = CommandKind::kSubmit, .spec = spec, .nonce = ++nonce_}).value().job;
  }
  void Step() {
    jobs_.Pass(100);
    Pass(milliseconds(100));
    std::vector<RunningAttempt> running;
    std::vector<AttemptResult> finished;
    for (const auto& [id, begun] : started_) {
      bool done = task_time_.contains(id.job) && now_ >= begun + task_time_[id.job];
      done ? finished.push_back(DoneOf(id)) : running.push_back({id, 0});
    }
    PollAnswer answer = Ask(1, slots_, running, finished);
    for (const AttemptId& id : answer.settled) started_.erase(id);
    for (const AttemptId& id : answer.cancel) started_.erase(id);
    for (const Assignment& assignment : answer.start) started_[assignment.id] = now_;
    EXPECT_LE(running.size(), slots_ + kSpareSlots);
  }
  void Work(Duration duration) {
    for (MonotonicTime end = now_ + duration; now_ < end;) Step();
  }
  bool IsDone(JobId id) { return jobs_.job(id.value()).job.state == JobState::kDone; }
  bool Completes(JobId id, Duration task_time, Duration within) {
    task_time_[id] = task_time;
    Work(within);
    return IsDone(id);
  }

  uint32_t slots_ = 2;
  std::map<JobId, Duration> task_time_;
  std::map<AttemptId, MonotonicTime> started_;
};

TEST_F(SharesTest, AShortJobRunsBesideABurstOfEndlessOnes) {
  for (int i = 0; i < 50; ++i) Add("a", kPriorityMax);
  Step();
  AttemptId oldest = started_.begin()->first;
  for (int round = 0; round < 10; ++round) {
    for (const char* submitter : {"a", "b"})
      EXPECT_TRUE(Completes(Add(submitter), milliseconds(100), seconds(1))) << submitter << round;
  }
  EXPECT_TRUE(started_.contains(oldest));
}

TEST_F(SharesTest, AFloodOfShortJobsDoesNotStarveALongOne) {
  JobId id = Add("a");
  task_time_[id] = seconds(3);
  for (int i = 0; i < 80; ++i) {
    for (int j = 0; j < 2; ++j) task_time_[Add("a")] = milliseconds(100);
    Step();
  }
  EXPECT_TRUE(IsDone(id));
}

TEST_F(SharesTest, APriorityDoesNotStarveAnotherSubmitter) {
  for (int i = 0; i < 10; ++i) Add("a", kPriorityMax);
  Step();
  EXPECT_TRUE(Completes(Add("b"), seconds(5), seconds(12)));
}

TEST_F(SharesTest, ALongJobCompletesAmongMoreSubmittersThanSlots) {
  for (const char* submitter : {"a", "b", "c", "d", "e"}) Add(submitter);
  Step();
  EXPECT_TRUE(Completes(Add("f"), seconds(10), seconds(300)));
}

TEST_F(SharesTest, EndlessAttemptsYieldAnEqualShare) {
  slots_ = 7;
  port_.maps = 9;
  Add("a");
  Work(seconds(2));
  JobId second = Add("b");
  Work(seconds(12));
  EXPECT_EQ(coordinator_->Status(second, now_)->phases.at(0).tasks_running, 4u);
}

TEST_F(SharesTest, OutputsShareTheByteRateOfTheirSubmitter) {
  // Each output has 40 bytes.
  coordinator_->SetByteRates([](const std::string& submitter) { return submitter == "a" ? 4 : 0; });
  JobId cancelled = Add("a", 0, {OutputKind::kReplace, "x/"});
  JobId paced = Add("a", 0, {OutputKind::kReplace, "y/"});
  task_time_ = {{cancelled, seconds(0)}, {paced, seconds(0)}};
  EXPECT_TRUE(Completes(Add("b", 0, {OutputKind::kReplace, "z/"}), seconds(0), seconds(1)));
  EXPECT_TRUE(Completes(Add("a"), seconds(0), seconds(1)));
  Work(seconds(10));
  EXPECT_THAT(coordinator_->Status(paced, now_)->reason, HasSubstr("4 bytes per second"));
  coordinator_->Cancel(cancelled, "", [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  Work(seconds(5));
  EXPECT_TRUE(IsDone(paced));
}

TEST_F(SharesTest, JobsWaitInTheQueueOrForASlot) {
  Set("jobs-at-once", 1);
  Add("a");
  JobId queued = Add("a");
  slots_ = 0;
  Work(seconds(3));
  EXPECT_EQ(coordinator_->Waiting().count, 2u);
  slots_ = 1;
  Step();
  WaitingJobs waiting = coordinator_->Waiting();
  EXPECT_EQ(waiting.count, 1u);
  EXPECT_EQ(waiting.longest, queued);
  EXPECT_EQ(waiting.longest_s, 3u);
}

}  // namespace
}  // namespace kvd::jobs
