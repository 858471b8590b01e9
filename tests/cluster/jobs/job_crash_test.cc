// A job that ends the process of each store that runs it, by a defect that nothing catches: two
// processes end, and the job fails. On d46fcbf it went on for as long as stores were restarted.
#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"
#include "tests/paths.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;

// For every process that is started as long as it lives.
struct CrashingSearch {
  CrashingSearch() {
    setenv("LD_PRELOAD", BuildPath("tests/cluster/libkvd_crashing_search.so").c_str(), 1);
  }
  ~CrashingSearch() { unsetenv("LD_PRELOAD"); }
};

TEST(JobCrash, ATaskThatEndsTwoProcessesFailsItsJob) {
  CrashingSearch preload;
  MiniCluster cluster(3);
  auto client = cluster.Connect(std::chrono::seconds(30));
  auto jobs = ConnectJobs(cluster);
  ASSERT_TRUE(PutRows(client.get(), {{"in/a", "fine"}, {"in/b", "crash-here"}}).ok());
  auto job = jobs->Submit(RecipeOver("grep", "in/", {}, {{"pattern", "crash-here"}}));
  ASSERT_TRUE(job.ok()) << job.status();
  int ended = 0;
  JobStatus status;
  ASSERT_TRUE(MiniCluster::Await(
      [&] {
        for (int n = 1; n <= 3; ++n) {
          if (!IsEnding(cluster.Pid(n))) continue;
          EXPECT_TRUE(cluster.AwaitEnd(n));
          EXPECT_THAT(cluster.Log(n), testing::Not(HasSubstr("check failed")));
          ++ended;
          EXPECT_TRUE(cluster.Start(n));
        }
        auto now = jobs->Get(*job);
        if (now.ok()) status = *now;
        return status.state == JobState::kFailed;
      },
      90));
  EXPECT_EQ(ended, 2);
  EXPECT_THAT(status.reason,
              AllOf(HasSubstr("map-0 (keys \"in/\" to \"in0\") crashed the process of store "),
                    HasSubstr("signal 6"), HasSubstr(absl::StrCat("kvctl job logs ", *job))));
  // Nobody else notices.
  EXPECT_EQ((*client->Get("in/a"))->bytes, "fine");
}

}  // namespace
}  // namespace kvd
