// Wrong jobs are refused when they are submitted, with field, value and limit named.
#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;

class JobInput : public JobTest {
 protected:
  static JobSpec Good() { return RecipeOver("word-count", "in/", JobOutput::Replace("out/")); }
  template <class Change>
  static JobSpec With(Change change) {
    JobSpec spec = Good();
    change(spec);
    return spec;
  }
  // Why the job is refused; the stores do not mind.
  static std::string Refusal(const JobSpec& spec) {
    auto job = jobs().Submit(spec);
    EXPECT_EQ(job.status().code(), absl::StatusCode::kInvalidArgument) << job.status();
    for (int n = 1; n <= cluster().size(); ++n) EXPECT_FALSE(IsEnding(cluster().Pid(n)));
    return std::string(job.status().message());
  }
};

TEST_F(JobInput, UnknownNames) {
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.map = JobCode::Builtin("wrods"); })),
              AllOf(HasSubstr("map: "), HasSubstr("wrods"), HasSubstr("words")));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.recipe = "word-cuont"; })),
              AllOf(HasSubstr("recipe"), HasSubstr("word-cuont"), HasSubstr("word-count")));
  EXPECT_THAT(Refusal(With([](JobSpec& s) {
                s.map = JobCode::Builtin("words", {{"lowre", "true"}});
              })),
              AllOf(HasSubstr("lowre"), HasSubstr("lower")));
}

TEST_F(JobInput, AScriptThatDoesNotParse) {
  EXPECT_THAT(Refusal(With([](JobSpec& s) {
                s.map = JobCode::Lua("function map(key, value)\n  emit(key,, value)\nend");
              })),
              AllOf(HasSubstr("map: "), HasSubstr("line 2, column 12")));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.map = JobCode::Lua("function mop() end"); })),
              HasSubstr("map: the script defines no function map"));
}

TEST_F(JobInput, NativeWorkersThatCantBeRun) {
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.map = JobCode::Native("/bin/sh"); })),
              HasSubstr("map: native worker \"/bin/sh\" is not in this store's list"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.map = JobCode::Native("next-version"); })),
              AllOf(HasSubstr("next-version"), HasSubstr("speaks version 7"),
                    HasSubstr("this store speaks version 1")));
}

TEST_F(JobInput, WhereItReadsAndWrites) {
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.output = JobOutput::Replace("i"); })),
              AllOf(HasSubstr("output.prefix"), HasSubstr("inputs[0]"), HasSubstr("in/")));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.output = JobOutput::Merge("in/more/"); })),
              HasSubstr("output.prefix"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.output = JobOutput::Replace(""); })),
              HasSubstr("output.prefix is 0 bytes, it must be at least 1"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.inputs.clear(); })), HasSubstr("inputs"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.inputs.push_back(s.inputs.front()); })),
              HasSubstr("inputs[1] overlaps inputs[0]"));
}

TEST_F(JobInput, AnOutputThatAnotherJobWritesTo) {
  Put(HeaderText("in/", 300'000));
  JobSpec slow = Good();
  slow.map = SlowWords(1'000'000'000);
  uint64_t id = Submit(slow);
  auto second =
      jobs().Submit(With([](JobSpec& s) { s.output = JobOutput::Replace("out/deeper/"); }));
  EXPECT_EQ(second.status().code(), absl::StatusCode::kFailedPrecondition) << second.status();
  EXPECT_THAT(std::string(second.status().message()),
              AllOf(HasSubstr("output.prefix \"out/deeper/\""),
                    HasSubstr(absl::StrCat("in use by job ", id))));
  ASSERT_TRUE(jobs().Cancel(id).ok());
  EXPECT_EQ(Await(id).state, JobState::kCancelled);
  Run(Good());
}

TEST_F(JobInput, BeyondWhatIsAllowed) {
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.reducers = 10'000; })),
              HasSubstr("reducers is 10000 reducers, the limit is 1000"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.slice_bytes = 1; })),
              HasSubstr("slice_bytes is 1 bytes, it must be at least 1048576"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.limits.memory_bytes = uint64_t{1} << 40; })),
              HasSubstr("limits.memory_bytes is 1099511627776 bytes, the limit is 1073741824"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.limits.attempts = 1'000; })),
              HasSubstr("limits.attempts is 1000 attempts, the limit is 20"));
  EXPECT_THAT(Refusal(With([](JobSpec& s) { s.name = std::string(200, 'n'); })),
              HasSubstr("name is 200 bytes, the limit is 128"));
}

TEST_F(JobInput, BeyondWhatTheOperatorAllows) {
  JobSpec spec = With([](JobSpec& s) { s.limits.memory_bytes = 100 << 20; });
  ASSERT_TRUE(jobs().SetSetting("task-memory-max-mb", 50).ok());
  EXPECT_THAT(Refusal(spec),
              HasSubstr("limits.memory_bytes is 104857600 bytes, the limit is 52428800"));
  ASSERT_TRUE(jobs().SetSetting("task-memory-max-mb", 1'024).ok());
  Run(spec);
}

}  // namespace
}  // namespace kvd
