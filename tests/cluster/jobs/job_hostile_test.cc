// Code that means ill, or is wrong, in whole jobs on real stores: the job ends with a reason that
// says where, and nobody else notices.
#include <fstream>

#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;

class HostileJobs : public JobTest {
 protected:
  void SetUp() override {
    JobTest::SetUp();
    Put({{"in/a", "good"}, {"in/bad", "evil"}, {"in/c", "good"}});
    for (int n = 1; n <= cluster().size(); ++n) pids_.push_back(cluster().Pid(n));
  }
  // The same processes answer, and are no larger than before.
  void TearDown() override {
    for (int n = 1; n <= cluster().size(); ++n) {
      EXPECT_EQ(cluster().Pid(n), pids_[static_cast<size_t>(n - 1)]);
      EXPECT_FALSE(IsEnding(cluster().Pid(n))) << cluster().Log(n);
      EXPECT_LT(ResidentMegabytes(cluster().Pid(n)), 500);
    }
    EXPECT_TRUE(client().Put("after", "all").ok());
    EXPECT_EQ(Under("out/"), Rows());
    JobTest::TearDown();
  }
  static int ResidentMegabytes(pid_t pid) {
    std::ifstream in(absl::StrCat("/proc/", pid, "/statm"));
    int pages = 0;
    in >> pages >> pages;
    return pages / 256;
  }
  // Runs the body for the bad record, and gives why the job failed.
  static std::string Attack(const std::string& body, const JobLimits& limits = {}) {
    JobSpec spec = RecipeOver("copy", "in/", JobOutput::Replace("out/"));
    spec.name = "sales";
    spec.map = JobCode::Lua("function map(key, value)\n if key ~= 'in/bad' then return end\n" +
                            body + "\nend");
    spec.limits = limits;
    JobStatus job = Await(Submit(spec));
    EXPECT_EQ(job.state, JobState::kFailed);
    return job.reason;
  }
  static auto Names(const std::string& what) {
    return AllOf(HasSubstr("map-0"), HasSubstr("\"in/bad\""), HasSubstr(what));
  }

 private:
  std::vector<pid_t> pids_;
};

TEST_F(HostileJobs, OpensAFile) {
  EXPECT_THAT(Attack("io.open('/etc/passwd')"), Names("script error at line 3"));
}

TEST_F(HostileJobs, NeverEnds) {
  EXPECT_THAT(Attack("while true do end", {.attempts = 1}),
              Names("no response for 5 s (it was at line 3)"));
}

TEST_F(HostileJobs, WantsTenGigabytes) {
  EXPECT_THAT(Attack("local all = {} for i = 1, 10000 do all[i] = ('x'):rep(1 << 20) .. i end"),
              Names("it used more than 64 MiB of memory"));
}

TEST_F(HostileJobs, EmitsForEver) {
  JobLimits limits;
  limits.output_bytes = 64 << 20;
  EXPECT_THAT(Attack("while true do emit(key, ('v'):rep(10000)) end", limits),
              Names("it emitted more than 67108864 B"));
}

TEST_F(HostileJobs, ANativeWorkerThatCrashes) {
  JobSpec spec = RecipeOver("copy", "in/", JobOutput::Replace("out/"));
  spec.name = "sales";
  Put({{"bad", "evil"}});
  spec.inputs = {JobInput::Prefix("bad")};
  const std::map<const char*, const char*> tries = {
      {"null", "signal 11"}, {"open", "the system call openat"}, {"throw", "row is bad"}};
  for (const auto& [what, reason] : tries) {
    spec.map = JobCode::Native("tester", {{"do", what}});
    JobStatus job = Await(Submit(spec));
    EXPECT_EQ(job.state, JobState::kFailed);
    EXPECT_THAT(job.reason, AllOf(HasSubstr("map-0: \"bad\": "), HasSubstr(reason))) << what;
  }
}

// On d46fcbf each store that mapped such a row ended.
TEST_F(HostileJobs, AJsonRowWithAValueThatIsNone) {
  Put({{"json/a", R"({"t":1})"}, {"json/b", R"({"t":nan})"}, {"json/c", R"({"t":1})"}});
  JobSpec spec = RecipeOver("group-by", "json/", {}, {{"format", "json"}, {"key", "t"}});
  JobStatus job = Await(Submit(spec));
  EXPECT_EQ(job.state, JobState::kFailed);
  EXPECT_THAT(job.reason,
              AllOf(HasSubstr("a bad record, in map-0: \"json/b\": "), HasSubstr("field \"/t\"")));
  spec.limits.bad_records = 1;
  job = Run(spec);
  EXPECT_EQ(*ResultOf(&jobs(), job.id), (Pairs{{"1", "2"}}));
  ASSERT_EQ(job.bad_records.size(), 1u);
  EXPECT_EQ(job.bad_records[0].first, "json/b");
}

TEST_F(HostileJobs, ARecordThatIsBadCanBeSkipped) {
  JobSpec spec = RecipeOver("copy", "in/", JobOutput::Replace("skipped/"));
  spec.map = JobCode::Lua("function map(k, v) assert(v ~= 'evil', 'it is evil') emit(k, v) end");
  spec.limits.bad_records = 1;
  JobStatus job = Run(spec);
  EXPECT_EQ(Under("skipped/"), (Rows{{"in/a", "good"}, {"in/c", "good"}}));
  EXPECT_EQ(job.bad_count, 1u);
  ASSERT_EQ(job.bad_records.size(), 1u);
  EXPECT_EQ(job.bad_records[0].first, "in/bad");
  EXPECT_THAT(job.bad_records[0].second, HasSubstr("it is evil"));
}

}  // namespace
}  // namespace kvd
