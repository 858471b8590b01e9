// Stores and workers that crash or stall while they work for a job, and jobs that are given up.
#include <signal.h>

#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::HasSubstr;

class JobFaults : public JobTest {
 protected:
  static const Rows& Expected() {
    static const Rows* counts = [] {
      Rows text = HeaderText("text/", 6 << 20);
      Put(text);
      return new Rows(CountedWords(text));
    }();
    return *counts;
  }
  // Of this test alone: nothing is there before.
  static std::string Output() {
    return absl::StrCat("count/", testing::UnitTest::GetInstance()->current_test_info()->name(),
                        "/");
  }
  // Long enough that things can happen meanwhile.
  static uint64_t SubmitSlow(uint64_t spin = 30'000'000) {
    Expected();
    JobSpec spec = RecipeOver("word-count", "text/", JobOutput::Replace(Output()));
    spec.map = SlowWords(spin);
    spec.slice_bytes = 1 << 20;
    spec.reducers = 3;
    uint64_t id = Submit(spec);
    JobStatus job = AwaitStatus(id, [](const JobStatus& now) {
      const JobPhase* maps = PhaseOf(now, "map");
      return maps != nullptr && maps->tasks_running >= 2;
    });
    EXPECT_FALSE(IsOver(job.state)) << "no two maps ever ran at the same time";
    return id;
  }
  static void ExpectDone(uint64_t id) {
    JobStatus job = Await(id);
    ASSERT_EQ(job.state, JobState::kDone) << job.reason;
    EXPECT_EQ(Under(Output()), Expected());
  }
  // A store that works for jobs, the controller's leader only if that is asked for.
  static int Worker(bool leader = false) {
    int of_controller = ControllerLeader(cluster());
    if (leader) return of_controller;
    for (int n : Busy()) {
      if (n != of_controller) return n;
    }
    return of_controller % cluster().size() + 1;
  }
};

TEST_F(JobFaults, OutputIsRightThoughStoresCrash) {
  uint64_t id = SubmitSlow();
  for (int i = 0; i < 2; ++i) {
    int victim = Worker();
    cluster().Kill(victim);
    ASSERT_TRUE(cluster().Start(victim)) << cluster().Log(victim);
  }
  ExpectDone(id);
}

// It holds an attempt when it stops; what it says when it wakes comes too late.
TEST_F(JobFaults, OutputIsRightThoughAStoreStallsForLongerThanALease) {
  uint64_t id = SubmitSlow();
  int victim = Worker();
  kill(cluster().Pid(victim), SIGSTOP);
  ExpectDone(id);
  kill(cluster().Pid(victim), SIGCONT);
  EXPECT_TRUE(MiniCluster::Await([] { return Busy().empty(); }));
  EXPECT_EQ(Under(Output()), Expected());
}

TEST_F(JobFaults, OutputIsRightThoughWorkerProcessesAreKilled) {
  uint64_t id = SubmitSlow();
  int killed = 0;
  EXPECT_TRUE(MiniCluster::Await([&] {
    for (pid_t worker : WorkersOf(cluster(), 1 + killed % cluster().size())) {
      if (kill(worker, SIGKILL) == 0) ++killed;
    }
    return killed >= 3;
  }));
  ExpectDone(id);
}

TEST_F(JobFaults, TheJobGoesOnWithoutTheControllersLeader) {
  uint64_t id = SubmitSlow();
  cluster().Kill(Worker(/*leader=*/true));
  ExpectDone(id);
}

TEST_F(JobFaults, CancelReachesEverythingWithinALease) {
  Put({{"one/a", "kept"}});
  JobSpec before = RecipeOver("word-count", "one/", JobOutput::Replace(Output()));
  ASSERT_EQ(Await(Submit(before)).state, JobState::kDone);
  uint64_t id = SubmitSlow(2'000'000'000);
  absl::Status cancelled = jobs().Cancel(id, "not needed");
  ASSERT_TRUE(cancelled.ok()) << cancelled;
  EXPECT_TRUE(MiniCluster::Await(
      [] {
        for (int n = 1; n <= cluster().size(); ++n) {
          if (!WorkersOf(cluster(), n).empty()) return false;
        }
        return Busy().empty();
      },
      3));  // sooner than a store ends code that gives no answer
  JobStatus job = Await(id);
  EXPECT_EQ(job.state, JobState::kCancelled);
  EXPECT_THAT(job.reason, HasSubstr("not needed"));
  EXPECT_EQ(Under(Output()), (Rows{{"kept", "1"}}));
  EXPECT_TRUE(MiniCluster::Await([&] { return !HasFilesOf(cluster(), id); }))
      << "files of the job are left";
}

}  // namespace
}  // namespace kvd
