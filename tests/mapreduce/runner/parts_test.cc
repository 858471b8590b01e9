// The runner's parts that need no attempt.
#include <sched.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "mapreduce/runner/resources/attempt_priority.h"
#include "mapreduce/runner/resources/job_files.h"
#include "mapreduce/runner/resources/job_logs.h"
#include "mapreduce/runner/thread_runner.h"
#include "mapreduce/worker/host/worker_process.h"
#include "tests/scratch_directory.h"

namespace kvd::jobs {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

AttemptId IdOf(uint64_t job) { return {JobId(job), {Phase::kMap, 3}, uint64_t{2} << 24 | 5}; }

TEST(JobFilesTest, NamesAreParsedAsTheyAreWritten) {
  EXPECT_EQ(NameOf(IdOf(1)), "map-3.2.5");
  EXPECT_EQ(ParseName(JobId(1), "map-3.2.5"), IdOf(1));
  for (const char* name :
       {"", "map", "map-", "map-3", "map-3.2", "map-3.2.", "map-3.2.5.", "map-03.2.5", "map-3.2.5x",
        "plan-3.2.5", "map--3.2.5", "map-4294967299.2.5", "map-3.2.16777221"}) {
    EXPECT_EQ(ParseName(JobId(1), name), std::nullopt) << name;
  }
}

class JobLogsTest : public ::testing::Test {
 protected:
  JobLogs Open(LogOptions options) {
    return JobLogs(directory_.path() + "/logs", options, [this] { return now_; });
  }
  ScratchDirectory directory_;
  uint64_t now_ = uint64_t{1'700'000'000} * 1'000;
};

TEST_F(JobLogsTest, AJobsLogIsBounded) {
  JobLogs logs = Open({.job_bytes_max = 1'000});
  for (int i = 0; i < 1'000; ++i) logs.Add(IdOf(1), absl::StrCat("line ", i));
  std::vector<LogLine> lines = logs.Read(JobId(1));
  ASSERT_GT(lines.size(), 20U);
  EXPECT_LT(lines.size(), 40U);
  EXPECT_EQ(lines[0], (LogLine{now_, "map-3.2.5", "line 0"}));
  EXPECT_THAT(lines.back().text, HasSubstr("the log is full: 1000 B"));
}

TEST_F(JobLogsTest, TheOldestGoIfAllAreTooMuch) {
  JobLogs logs = Open({.bytes_max = 2'000});
  for (uint64_t job = 1; job <= 5; ++job) {
    logs.Add(IdOf(job), std::string(600, 'x'));
    ++now_;
  }
  EXPECT_THAT(logs.Read(JobId(1)), IsEmpty());
  EXPECT_THAT(logs.Read(JobId(2)), IsEmpty());
  EXPECT_EQ(logs.Read(JobId(3)).size(), 1U);
  EXPECT_EQ(logs.Read(JobId(5)).size(), 1U);
}

TEST_F(JobLogsTest, OldOnesGo) {
  auto real = std::chrono::system_clock::now().time_since_epoch();
  now_ = static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(real).count());
  Open({}).Add(IdOf(1), "here");
  EXPECT_EQ(Open({}).Read(JobId(1)).size(), 1U);
  now_ += uint64_t{8} * 86'400 * 1'000;
  EXPECT_THAT(Open({}).Read(JobId(1)), IsEmpty());
}

TEST(RunnerOptionsTest, WrongOnesAreNamed) {
  RunnerOptions options;
  EXPECT_TRUE(Validate(options).ok());
  options.threads = 0;
  EXPECT_THAT(std::string(Validate(options).message()), HasSubstr("threads is 0"));
  options.threads = 65;
  EXPECT_THAT(std::string(Validate(options).message()), HasSubstr("threads is 65"));
  options.threads = 1;
  options.floor_percent = 101;
  EXPECT_THAT(std::string(Validate(options).message()), HasSubstr("floor_percent is 101"));
}

TEST(PaceTest, AnotherJobGetsATurnBesideAnEndlessAttempt) {
  Pace pace(1);
  Cancellation never;
  Pace::Runner endless(&pace, JobId(1), &never);
  EXPECT_TRUE(Pace::Runner(&pace, JobId(2), &never).Pause().ok());
}

TEST(HeadStartTest, IsBoundedForAJobAndForASubmitter) {
  HeadStart head_start;
  const MonotonicTime now{std::chrono::hours(1)};
  const Duration half = HeadStart::kJobAllowance / 2;
  EXPECT_TRUE(head_start.Spend(JobId(1), "a", half, now));
  EXPECT_FALSE(head_start.Spend(JobId(1), "a", half, now));
  for (uint64_t job = 2; job < 100; ++job) head_start.Spend(JobId(job), "a", half, now);
  EXPECT_FALSE(head_start.Spend(JobId(100), "a", half, now));
  EXPECT_TRUE(head_start.Spend(JobId(101), "b", half, now));
  EXPECT_TRUE(head_start.Spend(JobId(102), "a", half, now + std::chrono::seconds(4)));
}

TEST(HeadStartTest, AQueryBecomesBackgroundWorkAfterItsAllowance) {
  HeadStart head_start;
  Pace pace(1);
  Cancellation never;
  JobSpec spec;
  spec.query.text = "SELECT 1";
  const Assignment assignment{.spec = std::make_shared<JobSpec>(spec)};
  std::thread([&] {
    int inherited = sched_getscheduler(0);
    AttemptPriority priority({&head_start, &pace}, &assignment, &never);
    EXPECT_EQ(sched_getscheduler(0), inherited);
    head_start.Spend(assignment.id.job, "", HeadStart::kJobAllowance, MonotonicTime());
    EXPECT_TRUE(priority.Pause().ok());
    EXPECT_EQ(sched_getscheduler(0), SCHED_BATCH);
  }).join();
}

TEST(NiceForShareTest, AWorkerKeepsItsFloorBesideABusyThread) {
  EXPECT_EQ(mapreduce::NiceForShare(0), 19);
  // Linux weighs these two with 56 and 423, and a normal thread with 1,024.
  EXPECT_EQ(mapreduce::NiceForShare(0.05), 13);
  EXPECT_EQ(mapreduce::NiceForShare(0.25), 4);
  EXPECT_EQ(mapreduce::NiceForShare(1), 0);
}

}  // namespace
}  // namespace kvd::jobs
