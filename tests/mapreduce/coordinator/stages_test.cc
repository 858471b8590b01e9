// Jobs with a graph of stages: valid graphs, the order of stages, and losses.
#include "mapreduce/coordinator/state/stages.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/mapreduce/coordinator/lone_jobs.h"

namespace kvd::jobs {
namespace {

constexpr TaskRange kSmallScan{Phase::kMap, 0, 1};
constexpr TaskRange kSmallTotal{Phase::kReduce, 0, 1};
constexpr TaskRange kLargeScan{Phase::kMap, 1, 2};
constexpr TaskRange kLastStage{Phase::kReduce, 1, 3};

JobSpec QuerySpec() {
  JobSpec spec;
  spec.name = "query";
  spec.inputs = {{"a/", "a0"}, {"b/", "b0"}};
  spec.version_2 = true;
  spec.query = {"SELECT $1, $2", "Europe/Oslo", {"", std::nullopt}};
  spec.output.kind = OutputKind::kCsv;
  return spec;
}

// The total of a/ is broadcast to a scan of a part of b/, which is then shuffled.
Graph JoinGraph() {
  return {.stages = {{.scan = KeyRange{"a/", "a0"}},
                     {.inputs = {0}},
                     {.scan = KeyRange{"b/1", "b/9"}, .tasks = 2, .broadcasts = {1}},
                     {.tasks = 3, .inputs = {2}}},
          .program = "code",
          .columns = {"n"},
          .types = {"bigint"}};
}

class StagesTest : public testing::Test {
 protected:
  void SetUp() override {
    Apply({.kind = CommandKind::kSubmit, .spec = QuerySpec(), .nonce = 1});
    Apply({.kind = CommandKind::kStart});
    Apply({.kind = CommandKind::kGraph, .graph = JoinGraph()});
  }
  void Apply(Command command) {
    command.job = JobId(1);
    auto result = jobs_.Apply(command);
    ASSERT_TRUE(result.ok()) << result.status();
  }
  void Plan(bool final = true) {
    Apply({.kind = CommandKind::kPlan,
           .final = final,
           .slices = {{{"a/", "a0"}, 1}, {{"b/1", "b/5"}, 1}, {{"b/5", "b/9"}, 1}}});
  }
  // Completes the current stage, which must be `stage`, on a store.
  void Complete(const TaskRange& stage, uint64_t store = 1) {
    ASSERT_EQ(entry().current_stage(), stage);
    for (uint32_t i = stage.first; i < stage.end(); ++i) {
      if (entry().Find({stage.phase, i})->available) continue;
      Apply({.kind = CommandKind::kComplete,
             .task = {stage.phase, i},
             .output = {.store = StoreId(store), .attempt = ++attempt_}});
    }
  }
  void LoseStore(uint64_t store) {
    auto is_there = [store](const AttemptId&, StoreId holder) { return holder == StoreId(store); };
    Apply({.kind = CommandKind::kLost, .attempts = entry().NeededAmong(JobId(1), is_there)});
  }
  const Entry& entry() const { return jobs_.job(1); }

  LoneJobs jobs_;
  uint64_t attempt_ = 0;
};

TEST_F(StagesTest, AGraphMustBeAcyclicAndScanOnlyTheInputs) {
  auto error_after = [this](const std::function<void(std::vector<Stage>&)>& change) {
    Command command{.kind = CommandKind::kGraph, .job = JobId(1), .graph = JoinGraph()};
    change(command.graph.stages);
    return std::string(jobs_.Apply(command).status().message());
  };
  using testing::HasSubstr;
  EXPECT_THAT(error_after([](auto& s) { s[0].scan->end = "b0"; }), HasSubstr("job's inputs"));
  EXPECT_THAT(error_after([](auto& s) { s[2].scan->end = ""; }), HasSubstr("job's inputs"));
  EXPECT_THAT(error_after([](auto& s) { s[3].inputs = {2, 2}; }), HasSubstr("twice"));
  EXPECT_THAT(error_after([](auto& s) {
                s[3].inputs = {2, 0};
                s[3].tasks = s[1].tasks + 1;
              }),
              HasSubstr("different numbers of partitions"));
  EXPECT_THAT(error_after([](auto& s) { s[2].broadcasts = {}; }), HasSubstr("is not read"));
  EXPECT_THAT(error_after([](auto& s) { s[1].inputs = {1}; }), HasSubstr("does not precede"));
  EXPECT_THAT(error_after([](auto& s) { s[3].tasks = 0; }), HasSubstr("has 0 tasks"));
  EXPECT_THAT(error_after([](auto& s) { s[2].inputs.swap(s[2].broadcasts); }),
              HasSubstr("both scans and has inputs"));
  EXPECT_THAT(error_after([](auto& s) { s.clear(); }), HasSubstr("stages"));
  EXPECT_EQ(entry().spec->graph, JoinGraph());

  JobSpec spec = QuerySpec();
  spec.graph = JoinGraph();
  EXPECT_FALSE(jobs_.Apply({.kind = CommandKind::kSubmit, .spec = spec, .nonce = 2}).ok());
  spec.standing = true;
  EXPECT_THAT(std::string(ValidateGraph(JoinGraph(), spec).message()), HasSubstr("continuous"));
}

TEST_F(StagesTest, LaterQueriesDoNotDisplaceTheResultOfALongOne) {
  auto run_short_query = [this](uint64_t id) {
    for (const Command& command :
         {Command{.kind = CommandKind::kSubmit, .spec = QuerySpec(), .nonce = id},
          Command{.kind = CommandKind::kEnd, .job = JobId(id), .state = JobState::kCancelled},
          Command{.kind = CommandKind::kSwept, .job = JobId(id)}})
      ASSERT_TRUE(jobs_.Apply(command).ok());
  };
  Apply({.kind = CommandKind::kSet, .text = "job-history", .value = 1});
  run_short_query(2);
  Plan();
  for (const TaskRange& stage : {kSmallScan, kSmallTotal, kLargeScan, kLastStage}) Complete(stage);
  Apply({.kind = CommandKind::kDecide});
  Apply({.kind = CommandKind::kEnd, .state = JobState::kDone});
  Apply({.kind = CommandKind::kSwept});
  EXPECT_EQ(jobs_.state().Find(JobId(2)), nullptr);
  run_short_query(3);
  EXPECT_NE(jobs_.state().Find(JobId(1)), nullptr);
  constexpr uint64_t kTwoHours = uint64_t{7'200'000} << kTimestampCounterBits;
  EXPECT_THAT(jobs_.state().Forgettable(jobs_.now() + kTwoHours), testing::ElementsAre(JobId(1)));
}

TEST_F(StagesTest, AQueryHasNoFunctionsAndMayHaveNoInputs) {
  JobSpec spec = QuerySpec();
  spec.inputs.clear();
  EXPECT_TRUE(Validate(spec, Settings()).ok());
  spec.reduce = {CodeKind::kBuiltin, "identity", {}};
  EXPECT_EQ(Validate(spec, Settings()).message(), "reduce cannot be used with a query");
  spec = QuerySpec();
  spec.query.parameters = {std::string(kQueryBytesMax, 'x'), "x"};
  EXPECT_THAT(std::string(Validate(spec, Settings()).message()),
              testing::HasSubstr("query.parameters"));
}

TEST_F(StagesTest, ANewGraphErasesAnUnfinishedPlanAndRejectsTheSplitsOfTheOldOne) {
  Plan(/*final=*/false);
  Command other{.kind = CommandKind::kGraph, .job = JobId(1), .graph = JoinGraph()};
  other.graph.stages[2].tasks = 1;
  Apply(other);
  EXPECT_TRUE(entry().maps.empty());
  Plan();
  EXPECT_EQ(entry().job.state, JobState::kRunning);
  EXPECT_EQ(entry().phase(), Phase::kPlan);
  Apply({.kind = CommandKind::kGraph, .graph = JoinGraph()});
  Plan();
  EXPECT_EQ(entry().current_stage(), kSmallScan);
  EXPECT_FALSE(jobs_.Apply(other).ok());
}

TEST_F(StagesTest, ALossRepeatsOnlyTheStagesThatAreStillNeeded) {
  Plan();
  Complete(kSmallScan, 1);
  Complete(kSmallTotal, 2);
  Complete(kLargeScan, 1);
  // The total on store 2 survives, so its input is not needed.
  LoseStore(1);
  EXPECT_TRUE(entry().maps[0].available);
  ASSERT_TRUE(jobs_.Restart().ok());
  Complete(kLargeScan, 2);
  // One command loses the scan and the broadcast that its repetition needs.
  LoseStore(2);
  EXPECT_EQ(entry().current_stage(), kSmallTotal);
  LoseStore(1);
  for (const TaskRange& stage : {kSmallScan, kSmallTotal, kLargeScan, kLastStage}) Complete(stage);
  EXPECT_EQ(entry().phase(), Phase::kPublish);
}

TEST_F(StagesTest, ASweptQueryKeepsItsResultAndColumnsButNotItsProgram) {
  Plan();
  for (const TaskRange& stage : {kSmallScan, kSmallTotal, kLargeScan, kLastStage}) Complete(stage);
  Apply({.kind = CommandKind::kDecide});
  Apply({.kind = CommandKind::kEnd, .state = JobState::kDone});
  Apply({.kind = CommandKind::kSwept});
  ASSERT_TRUE(jobs_.Restart().ok());
  JobSpec expected = QuerySpec();
  expected.graph = JoinGraph();
  expected.graph.program.clear();
  EXPECT_EQ(*entry().spec, expected);
  ASSERT_EQ(entry().outputs().size(), 3);
  EXPECT_EQ(entry().outputs().back().output->attempt, attempt_);
}

}  // namespace
}  // namespace kvd::jobs
