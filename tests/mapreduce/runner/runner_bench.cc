// What the runner costs over the data path alone (dataflow_bench), and what the data path costs
// over data in memory: the same jobs, once as attempts of a store's runner.
//
//   runner_bench [--scale=1] [--threads=2] [--memory-mb=48] [--only=JOB] [--floor=0]
//
// Prints of each job its seconds from the first Start to the last result, and CPU seconds.
#include <sys/resource.h>

#include <chrono>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/dataflow/partitioners.h"
#include "mapreduce/runner/thread_runner.h"
#include "tests/mapreduce/bench_data.h"
#include "tests/mapreduce/runner/stores.h"
#include "tests/mapreduce/runner/test_loop.h"
#include "tests/program_options.h"
#include "tests/scratch_directory.h"

namespace kvd::jobs {

constexpr uint32_t kReducers = 4;

struct BenchSettings {
  double scale = 1;
  uint32_t threads = 2;
  uint64_t memory_mb = 48;
  uint32_t floor = 0;
  std::string only;
};

double CpuSeconds() {
  rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

// Slices by number: a range begins with it.
class BenchCluster final : public ClusterData {
 public:
  explicit BenchCluster(std::vector<mapreduce::Slice> slices) : slices_(std::move(slices)) {}

  absl::Status Read(const KeyRange& range, Timestamp, const std::atomic<bool>&,
                    const RowSink& sink) override {
    return slices_[std::stoul(range.start)](sink);
  }
  absl::StatusOr<std::string> FetchPart(StoreId, const AttemptId&, uint32_t, uint64_t, uint64_t,
                                        const std::atomic<bool>&) override {
    return absl::NotFoundError("there is one store");
  }
  uint32_t slices() const { return static_cast<uint32_t>(slices_.size()); }

 private:
  const std::vector<mapreduce::Slice> slices_;
};

class Bench {
 public:
  Bench(const BenchSettings& settings, const mapreduce::BenchData& data)
      : settings_(settings), cluster_(data.Slices(64 << 20)) {
    RunnerOptions options;
    options.directory = directory_.path() + "/jobs";
    options.store = StoreId(1);
    options.threads = settings.threads;
    options.floor_percent = settings.floor;
    auto runner = ThreadRunner::Create(
        options, &cluster_, &loop_,
        {[](const AttemptId&, uint64_t) {}, [this](AttemptResult r) { Take(std::move(r)); }});
    if (runner.ok()) runner_ = *std::move(runner);
  }

  void Run(const JobSpec& spec) {
    if (!settings_.only.empty() && settings_.only != spec.name) return;
    Assignment assignment;
    assignment.id.job = JobId(++job_);
    assignment.spec = std::make_shared<JobSpec>(spec);
    assignment.limits = Effective(spec.limits, {});
    assignment.limits.memory_bytes = settings_.memory_mb << 20;
    assignment.partitions = kReducers;
    double cpu = CpuSeconds();
    auto begin = std::chrono::steady_clock::now();
    if (spec.order == Order::kTotal) Sample(&assignment);
    assignment.id.task.phase = Phase::kMap;
    RunPhase(assignment, cluster_.slices());
    for (uint32_t i = 0; i < cluster_.slices(); ++i) {
      assignment.sources.push_back({i, StoreId(1), numbers_[i]});
    }
    assignment.id.task.phase = Phase::kReduce;
    uint64_t records = RunPhase(assignment, kReducers);
    std::chrono::duration<double> wall = std::chrono::steady_clock::now() - begin;
    std::printf("%-22s %6.2f s %6.2f CPU s  %u slices, %lu pairs\n", spec.name.c_str(),
                wall.count(), CpuSeconds() - cpu, cluster_.slices(),
                static_cast<unsigned long>(records));
    std::fflush(stdout);
    runner_->Drop(assignment.id.job, {});
  }

 private:
  void Take(AttemptResult result) {
    if (result.outcome != Outcome::kDone) {
      std::fprintf(stderr, "%s: %s\n", ToString(result.id).c_str(), result.reason.c_str());
      std::exit(1);
    }
    records_ += result.output.records;
    for (const SampledKey& sampled : result.sample) sample_.push_back(sampled.key);
    open_.erase(result.id);
  }

  // The records that its tasks left.
  uint64_t RunPhase(Assignment assignment, uint32_t tasks) {
    records_ = 0;
    numbers_.clear();
    for (uint32_t i = 0; i < tasks; ++i) {
      assignment.id.task.number = i;
      assignment.id.number = ++number_;
      assignment.slice.range.start = std::to_string(i);
      numbers_.push_back(number_);
      open_.insert(assignment.id);
      runner_->Start(assignment);
    }
    if (!loop_.RunUntil([this] { return open_.empty(); })) std::exit(1);
    return records_;
  }

  void Sample(Assignment* assignment) {
    assignment->id.task.phase = Phase::kSample;
    assignment->sample_bytes = 4 << 20;
    RunPhase(*assignment, cluster_.slices());
    assignment->sample_bytes = 0;
    std::sort(sample_.begin(), sample_.end());
    assignment->splitters = mapreduce::ChooseSplitters(sample_, kReducers);
    sample_.clear();
  }

  const BenchSettings& settings_;
  BenchCluster cluster_;
  TestLoop loop_;
  ScratchDirectory directory_;
  std::unique_ptr<ThreadRunner> runner_;
  uint64_t job_ = 0;
  uint64_t number_ = 0;
  uint64_t records_ = 0;
  std::vector<uint64_t> numbers_;
  std::set<AttemptId> open_;
  std::vector<std::string> sample_;
};

JobSpec Named(const char* name, JobSpec spec) {
  spec.name = name;
  // As dataflow_bench has it: all go through a reduce task.
  spec.reducers = kReducers;
  return spec;
}

void Main(const BenchSettings& settings) {
  std::string rare = mapreduce::WordOf(400'000);
  {
    mapreduce::BenchData text = mapreduce::MakeText(static_cast<uint64_t>(200e6 * settings.scale));
    Bench bench(settings, text);
    bench.Run(Named("word-count", SpecOf("word-count")));
    bench.Run(Named("grep-rare", SpecOf("grep", {{"pattern", rare}})));
  }
  mapreduce::BenchData rows = mapreduce::MakeRows(static_cast<uint64_t>(10e6 * settings.scale),
                                                  static_cast<uint32_t>(1e6 * settings.scale));
  Bench bench(settings, rows);
  bench.Run(Named("group-by-sum", SpecOf("group-by", {{"key", "1"}, {"value", "2"}})));
  bench.Run(Named("sort-by-value", SpecOf("sort-by-value")));
}

}  // namespace kvd::jobs

int main(int argc, char** argv) {
  kvd::jobs::BenchSettings settings;
  kvd::ProgramOptions app("runner_bench", "the MapReduce runner over data in memory");
  app.Add("--scale", &settings.scale, "part of the data: 1 is 200 MB of text and 10 M rows");
  app.Add("--threads", &settings.threads, "threads that run tasks");
  app.Add("--memory-mb", &settings.memory_mb, "memory of one task");
  app.Add("--floor", &settings.floor, "percent of a processor for each thread");
  app.Add("--only", &settings.only, "only the job of that name");
  app.Parse(argc, argv);
  kvd::jobs::Main(settings);
  return 0;
}
