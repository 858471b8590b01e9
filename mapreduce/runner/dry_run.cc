#include "mapreduce/runner/dry_run.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number_key.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/dataflow/merge.h"
#include "mapreduce/interface/exception.h"
#include "mapreduce/runner/tasks.h"

namespace kvd::jobs {
namespace {

using mapreduce::Record;

// Between two checks of whether the run was ended.
constexpr std::chrono::milliseconds kLook{50};

// Notes the record of each emitted pair, and passes the pair on.
class NotingEmitter final : public mapreduce::Emitter {
 public:
  explicit NotingEmitter(DryRunResult* result) : result_(result) {}

  void Begin(std::string_view record, mapreduce::Emitter* out) {
    record_ = record;
    out_ = out;
  }
  absl::Status Emit(std::string_view key, std::string_view value) override {
    absl::Status status = out_->Emit(key, value);
    if (!status.ok()) return status;
    ++result_->emitted;
    bytes_ += key.size() + value.size();
    if (result_->emits.size() < kDryRunListed && bytes_ <= kDryRunListedBytes) {
      result_->emits.push_back(
          {record_, std::string(mapreduce::ShownKey(key)), std::string(value)});
    }
    return status;
  }
  void Count(std::string_view counter, int64_t delta) override { out_->Count(counter, delta); }

 private:
  DryRunResult* const result_;
  std::string record_;
  mapreduce::Emitter* out_ = nullptr;
  size_t bytes_ = 0;
};

class DryRunner {
 public:
  DryRunner(const JobSpec& spec, const JobLimits& limits, uint64_t memory_max,
            const mapreduce::GuestHost& guests, std::string directory, const Cancellation& over)
      : directory_(std::move(directory)),
        memory_max_(memory_max),
        code_(InThisProcess(spec), Bounded(limits),
              {.guests = &guests,
               .task = "dry-run",
               .log = [this](std::string_view line) { Log(line); },
               .cancelled = &over.flag(),
               .dry_run = true}),
        // A partition function is called only if there are two partitions or more.
        partitions_(spec.partition ? std::max(spec.reducers, 2U) : 1) {}

  DryRunResult Run(const std::vector<Row>& rows) {
    auto thrown = ExceptionOf([&] { result_.error = RunJob(rows); });
    if (thrown) result_.error = absl::InternalError(*thrown);
    return std::move(result_);
  }

 private:
  // No other version has to read what is written.
  static std::shared_ptr<const JobSpec> InThisProcess(JobSpec spec) {
    spec.version_2 = true;
    return std::make_shared<const JobSpec>(std::move(spec));
  }
  static JobLimits Bounded(JobLimits limits) {
    // The first one ends the run, and is shown.
    limits.bad_records = 0;
    limits.output_bytes = std::min(limits.output_bytes, kDryRunOutputBytes);
    limits.spill_bytes = std::min(limits.spill_bytes, 2 * kDryRunOutputBytes);
    return limits;
  }

  void Log(std::string_view line) {
    if (result_.log.size() < kDryRunListed) result_.log.emplace_back(line);
  }

  TaskOutput OutputAt(const std::string& path, uint32_t partitions) const {
    return {directory_, path, partitions, {}, false, nullptr, memory_max_};
  }
  std::string MapPath() const { return directory_ + "/map"; }

  absl::Status RunJob(const std::vector<Row>& rows) {
    absl::Status status = Map(rows);
    if (!status.ok()) return status;
    if (IsDirect(code_.spec())) return List(MapPath(), 0);
    for (uint32_t partition = 0; status.ok() && partition < partitions_; ++partition) {
      status = Reduce(partition);
    }
    return status;
  }

  absl::Status Map(const std::vector<Row>& rows) {
    auto task = MapTask::Create(&code_, OutputAt(MapPath(), partitions_));
    if (!task.ok()) return task.status();
    NotingEmitter emitter(&result_);
    for (const Row& row : rows) {
      Record record{row.key, row.value};
      // A pipe does not tell which record a line comes from.
      bool piped = code_.spec().map.kind == CodeKind::kPipe;
      emitter.Begin(piped ? "" : row.key, (*task)->output());
      ++result_.records;
      absl::Status status = (*task)->Map({&record, 1}, &emitter);
      if (!status.ok()) return status;
    }
    emitter.Begin("", (*task)->output());
    auto info = (*task)->Finish(&emitter);
    AddCounters((*task)->output()->counters());
    return info.status();
  }

  absl::Status Reduce(uint32_t partition) {
    std::vector<std::unique_ptr<mapreduce::BlockSource>> sources;
    sources.push_back(mapreduce::LocalPartition(MapPath(), partition, mapreduce::kBlockBytesMax));
    std::string path = absl::StrCat(directory_, "/reduce-", partition);
    auto reduced = RunReduce(code_, std::move(sources), {}, OutputAt(path, 1));
    if (!reduced.ok()) return reduced.status();
    AddCounters(reduced->counters);
    return List(path, 0);
  }

  void AddCounters(const mapreduce::Counters& counters) {
    for (const auto& [name, value] : counters) result_.counters[name] += value;
  }

  absl::Status List(const std::string& path, uint32_t partition) {
    auto file = mapreduce::ShuffleFileReader::Open(path);
    if (!file.ok()) return file.status();
    result_.output_rows += (*file)->info().records;
    mapreduce::SourcePairs pairs((*file)->Partition(partition));
    const Destination& destination = code_.spec().output;
    std::optional<std::string> last;
    absl::Status status;
    while (pairs.Next()) {
      if (destination.IsKeys() && status.ok()) {
        if (last == pairs.key()) status = TwoRowsError(destination.prefix + *last);
        last = pairs.key();
      }
      output_bytes_ += pairs.key().size() + pairs.value().size();
      if (result_.output.size() == kDryRunListed || output_bytes_ > kDryRunListedBytes) continue;
      result_.output.push_back(
          {std::string(mapreduce::ShownKey(pairs.key())), std::string(pairs.value())});
    }
    return pairs.status().ok() ? status : pairs.status();
  }

  const std::string directory_;
  const uint64_t memory_max_;
  DryRunResult result_;
  const JobCode code_;
  const uint32_t partitions_;
  size_t output_bytes_ = 0;
};

}  // namespace

DryRunResult DryRun(const JobSpec& spec, const JobLimits& limits, const std::vector<Row>& rows,
                    uint64_t memory_max, const mapreduce::GuestHost& guests,
                    const std::string& directory, const Cancellation& over) {
  Cancellation done;
  Cancellation ended;
  std::thread clock([&] {
    auto late = std::chrono::steady_clock::now() + kDryRunTime;
    while (!done.WaitFor(kLook) && !over.IsSet() && std::chrono::steady_clock::now() < late) {
    }
    if (!done.IsSet()) ended.Set();
  });
  DryRunResult result = DryRunner(spec, limits, memory_max, guests, directory, ended).Run(rows);
  done.Set();
  clock.join();
  if (!over.IsSet() && ended.IsSet() && absl::IsCancelled(result.error)) {
    result.error = absl::DeadlineExceededError(
        absl::StrCat("the dry run took more than ", kDryRunTime.count(), " s"));
  }
  return result;
}

}  // namespace kvd::jobs
