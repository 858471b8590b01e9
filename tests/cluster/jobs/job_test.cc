// Jobs on real stores: what the lineage's MapReduce tests ask for, and what each recipe puts out.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

constexpr size_t kMebibyte = 1 << 20;

class JobsOnStores : public JobTest {
 protected:
  static const Rows& Text() {
    static const Rows* text = [] {
      auto* rows = new Rows(HeaderText("text/", 6 * kMebibyte));
      Put(*rows);
      return rows;
    }();
    return *text;
  }
  static JobSpec Words(std::string output) {
    JobSpec spec = RecipeOver("word-count", "text/", JobOutput::Replace(std::move(output)));
    spec.slice_bytes = kMebibyte;
    spec.reducers = 3;
    return spec;
  }
  // Lines that its code printed, by the task and attempt that did.
  static std::map<std::string, int> Printed(uint64_t job, std::set<uint64_t>* stores = nullptr) {
    std::map<std::string, int> lines;
    // A response omits the stores that were slow, and names them.
    absl::StatusOr<JobLog> log;
    EXPECT_TRUE(MiniCluster::Await([&] {
      log = jobs().Log(job);
      return !log.ok() || log->missing.empty();
    }));
    EXPECT_TRUE(log.ok()) << log.status();
    if (!log.ok()) return lines;
    for (const JobLogLine& line : log->lines) {
      ++lines[line.task];
      if (stores != nullptr) stores->insert(line.store);
    }
    return lines;
  }
};

TEST_F(JobsOnStores, WordCountEqualsASequentialRun) {
  const Rows expected = CountedWords(Text());
  JobStatus job = Run(Words("count/"));
  EXPECT_EQ(Under("count/"), expected);
  EXPECT_EQ(job.output_records, expected.size());
  EXPECT_EQ(job.counters["kvd.map_records"], static_cast<int64_t>(Text().size()));
}

TEST_F(JobsOnStores, IndexerEqualsASequentialRun) {
  JobSpec spec =
      RecipeOver("inverted-index", "text/", JobOutput::Replace("index/"), {{"separator", " "}});
  spec.inputs = {JobInput::Range("text/0000100", "text/0000900")};
  const Rows& text = Text();
  Run(spec);
  EXPECT_EQ(
      Under("index/"),
      IndexedWords({text.lower_bound("text/0000100"), text.lower_bound("text/0000900")}, " "));
}

TEST_F(JobsOnStores, MapsRunInParallel) {
  Text();
  JobSpec spec = Words("parallel/");
  spec.map = SlowWords(20'000'000);
  uint64_t id = Submit(spec);
  JobStatus seen = AwaitStatus(id, [](const JobStatus& job) {
    const JobPhase* maps = PhaseOf(job, "map");
    return maps != nullptr && maps->tasks_running >= 2;
  });
  EXPECT_FALSE(IsOver(seen.state)) << "no two maps ever ran at the same time";
  JobStatus job = Await(id);
  ASSERT_EQ(job.state, JobState::kDone) << job.reason;
  std::set<uint64_t> stores;
  Printed(id, &stores);
  EXPECT_GE(stores.size(), 2u);
  EXPECT_EQ(Under("parallel/"), CountedWords(Text()));
}

TEST_F(JobsOnStores, ReducesRunInParallel) {
  Text();
  JobSpec spec = Words("parallel/");
  spec.aggregator = JobAggregator::kNone;
  spec.inputs = {JobInput::Range("text/0000000", "text/0000200")};
  spec.reduce = JobCode::Lua(R"(
    local first = true
    function reduce(key, values)
      local turns, sum = 0, 0
      if first then for i = 1, 60000000 do turns = turns + i % 3 end end
      first = false
      for value in values do sum = sum + value end
      emit(key, sum)
    end
    function reduce_finish() print("reduced") end)");
  uint64_t id = Submit(spec);
  JobStatus seen = AwaitStatus(id, [](const JobStatus& job) {
    const JobPhase* reduces = PhaseOf(job, "reduce");
    return reduces != nullptr && reduces->tasks_running >= 2;
  });
  EXPECT_FALSE(IsOver(seen.state)) << "no two reduces ever ran at the same time";
  JobStatus job = Await(id);
  ASSERT_EQ(job.state, JobState::kDone) << job.reason;
  std::set<uint64_t> stores;
  Printed(id, &stores);
  EXPECT_GE(stores.size(), 2u);
  const Rows& text = Text();
  EXPECT_EQ(Under("parallel/"), CountedWords({text.begin(), text.lower_bound("text/0000200")}));
}

// Each attempt that comes to its end prints a line.
TEST_F(JobsOnStores, NothingRunsTwiceWithoutFaults) {
  Text();
  JobSpec spec = Words("once/");
  spec.map = SlowWords(1'000);
  JobStatus job = Run(spec);
  const JobPhase* maps = PhaseOf(job, "map");
  const JobPhase* reduces = PhaseOf(job, "reduce");
  ASSERT_TRUE(maps != nullptr && reduces != nullptr);
  EXPECT_GE(maps->tasks, 2u);
  EXPECT_EQ(reduces->tasks, 3u);
  for (const JobPhase& phase : job.phases) EXPECT_EQ(phase.reruns, 0u) << phase.name;
  std::map<std::string, int> printed = Printed(job.id);
  EXPECT_GE(printed.size(), maps->tasks);
  EXPECT_LE(printed.size(), maps->tasks + maps->backups);
  for (const auto& [attempt, lines] : printed) EXPECT_EQ(lines, 1) << attempt;
}

// One partition takes much longer than the others.
TEST_F(JobsOnStores, WhenWaitReturnsAllRowsAreThereFromAnyStore) {
  Put({{"early/a", "fast"}, {"early/b", "slow"}, {"early/c", "quick brown fox"}});
  JobSpec spec = RecipeOver("word-count", "early/", JobOutput::Replace("early-count/"));
  spec.aggregator = JobAggregator::kNone;
  spec.reducers = 5;
  spec.reduce = JobCode::Lua(R"(function reduce(key, values)
      local turns = 0
      if key == "slow" then for i = 1, 100000000 do turns = turns + i % 3 end end
      emit(key, values())
    end)");
  Run(spec);
  for (int n = 1; n <= cluster().size(); ++n) {
    auto alone = Client::Connect({.addresses = {cluster().Address(n)}});
    ASSERT_TRUE(alone.ok());
    auto rows = RowsUnder(alone->get(), "early-count/");
    ASSERT_TRUE(rows.ok()) << rows.status();
    EXPECT_EQ(*rows,
              (Rows{{"brown", "1"}, {"fast", "1"}, {"fox", "1"}, {"quick", "1"}, {"slow", "1"}}));
  }
}

}  // namespace
}  // namespace kvd
