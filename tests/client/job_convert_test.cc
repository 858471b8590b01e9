// Jobs of the public SDK from and to messages.
#include "client/lib/jobs/job_convert.h"

#include "gtest/gtest.h"

namespace kvd::client {
namespace {

JobSpec Full() {
  JobSpec spec;
  spec.name = "n";
  spec.recipe = "grep";
  spec.inputs = {JobInput::Prefix("a"), JobInput::Range("c", "")};
  spec.timestamp = 1;
  spec.parameters = {{"pattern", "x"}};
  spec.map = JobCode::Lua("source", {{"a", "b"}});
  spec.combine = JobCode::Builtin("distinct");
  spec.reduce = JobCode::Native("worker");
  spec.partition.parameters = {{"c", "d"}};
  spec.aggregator = JobAggregator::kTopK;
  spec.top = 2;
  spec.order = JobOrder::kTotal;
  spec.reducers = 3;
  spec.output = JobOutput::Merge("out/");
  spec.limits.cpu = std::chrono::milliseconds(4);
  spec.limits.bad_records = 5;
  spec.priority = 6;
  spec.slice_bytes = 7;
  return spec;
}

TEST(JobConvert, ASpecAsItWasGiven) {
  auto message = ToMessage(Full());
  ASSERT_TRUE(message.ok()) << message.status();
  EXPECT_EQ(message->inputs(0).range().end(), "b");
  EXPECT_EQ(message->map().lua(), "source");
  EXPECT_EQ(message->partition().code_case(), v1::Code::CODE_NOT_SET);
  EXPECT_EQ(message->aggregator(), v1::JobSpec::TOPK);
  EXPECT_EQ(message->output().kind(), v1::JobOutput::MERGE);
  EXPECT_EQ(message->limits().cpu_ms(), 4u);
  // What a status tells of it is the same again.
  v1::JobStatus status;
  *status.mutable_spec() = *message;
  auto again = ToMessage(FromMessage(status).spec);
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->DebugString(), message->DebugString());
}

TEST(JobConvert, OnlyReplaceAllTakesWhatNoJobHasWritten) {
  for (bool all : {false, true}) {
    JobSpec spec = Full();
    spec.output = all ? JobOutput::ReplaceAll("out/") : JobOutput::Replace("out/");
    v1::JobStatus status;
    *status.mutable_spec() = ToMessage(spec).value();
    EXPECT_EQ(status.spec().output().kind(), v1::JobOutput::REPLACE);
    EXPECT_EQ(status.spec().output().replace_all(), all);
    EXPECT_EQ(status.spec().allow_empty(), all);
    EXPECT_EQ(FromMessage(status).spec.output.kind, spec.output.kind);
  }
}

TEST(JobConvert, AStandingJobWithAPipeComesBack) {
  JobSpec spec = Full();
  spec.map = JobCode::Pipe("cut -f 2");
  spec.output = JobOutput::Standing("out/");
  v1::JobStatus status;
  *status.mutable_spec() = ToMessage(spec).value();
  EXPECT_TRUE(status.spec().standing());
  EXPECT_EQ(status.spec().output().kind(), v1::JobOutput::REPLACE);
  EXPECT_EQ(status.spec().map().pipe(), "cut -f 2");
  EXPECT_EQ(ToMessage(FromMessage(status).spec)->DebugString(), status.spec().DebugString());
}

TEST(JobConvert, NothingIsGivenThatWasNot) {
  auto message = ToMessage(JobSpec());
  ASSERT_TRUE(message.ok()) << message.status();
  EXPECT_FALSE(message->has_map());
  EXPECT_EQ(message->aggregator(), v1::JobSpec::AGGREGATOR_UNSPECIFIED);
  EXPECT_EQ(message->output().kind(), v1::JobOutput::INLINE);
}

TEST(JobConvert, TimesAreChecked) {
  JobSpec spec = Full();
  spec.limits.deadline = std::chrono::milliseconds::max();
  EXPECT_EQ(ToMessage(spec)->limits().deadline_ms(), 0u) << "none";
  spec.limits.cpu = std::chrono::milliseconds(-1);
  EXPECT_EQ(ToMessage(spec).status(),
            absl::InvalidArgumentError("limits.cpu is -1 ms, it must be at least 0"));
}

TEST(JobConvert, TextHasToBeUtf8) {
  JobSpec spec = Full();
  spec.map.parameters["a"] = "\xff";
  EXPECT_EQ(ToMessage(spec).status(),
            absl::InvalidArgumentError("map.parameters[a] is \"\\xff\", which is not valid UTF-8"));
}

}  // namespace
}  // namespace kvd::client
