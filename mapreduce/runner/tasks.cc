#include "mapreduce/runner/tasks.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/file.h"
#include "mapreduce/interface/exception.h"
#include "mapreduce/runner/faults.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

using mapreduce::Emitter;
using mapreduce::Record;

// Skips the given keys, and blames the key that the function fails on.
class GuardedReduce final : public mapreduce::ReduceFunction {
 public:
  GuardedReduce(const JobCode& code, mapreduce::ReduceFunction* function,
                const std::vector<std::string>& skip)
      : code_(code), function_(function), skip_(skip.begin(), skip.end()) {}

  absl::Status Reduce(std::string_view key, mapreduce::Values* values, Emitter* out) override {
    if (!skip_.empty() && skip_.contains(ToAbsl(key))) return absl::OkStatus();
    absl::Status status;
    auto thrown = ExceptionOf([&] { status = function_->Reduce(key, values, out); });
    if (thrown && IsOutOfMemory(*thrown))
      return absl::UnavailableError("the store's process is out of memory");
    if (thrown) return BlameRecord(code_, key, absl::InternalError(*thrown));
    // A function that holds back may fail because of an earlier key.
    if (function_->holds_back()) return status;
    if (BlamesNobody(status)) return BlameRecord(code_, key, status);
    if (!absl::IsResourceExhausted(status) || mapreduce::IsSystemError(status)) return status;
    return absl::ResourceExhaustedError(
        absl::StrCat("key ", Printable(key), ": ", status.message()));
  }
  void AllowSpills(const mapreduce::SpillSpace& space) override { function_->AllowSpills(space); }
  bool holds_back() const override { return function_->holds_back(); }
  absl::Status Flush(Emitter* out) override { return function_->Flush(out); }
  absl::Status Finish(Emitter* out) override { return function_->Finish(out); }

 private:
  const JobCode& code_;
  mapreduce::ReduceFunction* const function_;
  const absl::flat_hash_set<std::string> skip_;
};

}  // namespace

mapreduce::MapOutputOptions OutputOptionsOf(const JobCode& code, const TaskOutput& output) {
  return {.directory = output.directory,
          .path = output.path,
          .memory_bytes = std::min(code.limits().memory_bytes, output.memory_max),
          .spill_bytes = code.limits().spill_bytes,
          .output_bytes = code.limits().output_bytes,
          .sync = output.sync,
          .cancelled = code.place().cancelled,
          .disk_room = output.disk_room};
}

absl::StatusOr<std::unique_ptr<MapTask>> MapTask::Create(const JobCode* code,
                                                         const TaskOutput& output) {
  std::unique_ptr<MapTask> task(new MapTask(code));
  mapreduce::MapOutputOptions options = OutputOptionsOf(*code, output);
  options.partitions = output.partitions;
  options.aggregator = code->aggregator();
  if (output.partitions > 1) {
    auto partitioner = code->Partitioner(output.splitters);
    if (!partitioner.ok()) return partitioner.status();
    task->partitioner_ = *std::move(partitioner);
    options.partitioner = task->partitioner_.get();
  }
  auto combine = code->Combine();
  if (!combine.ok()) return combine.status();
  task->combine_ = *std::move(combine);
  options.combine = task->combine_.get();
  if (PassingMap::Suits(*code)) {
    auto passing = PassingMap::Create(code);
    if (!passing.ok()) return passing.status();
    task->passing_ = passing->get();
    task->map_ = *std::move(passing);
  } else {
    auto map = code->Map();
    if (!map.ok()) return map.status();
    task->map_ = *std::move(map);
  }
  auto made = mapreduce::MapOutput::Create(std::move(options));
  if (!made.ok()) return made.status();
  task->output_ = *std::move(made);
  return task;
}

absl::Status MapTask::Map(std::span<const Record> batch, Emitter* out) {
  absl::Status status = map_->Map(batch, out == nullptr ? output_.get() : out);
  if (!code_->map_is_guest() || !BlamesNobody(status)) return status;
  return FindFault(*code_, status, batch);
}

absl::StatusOr<mapreduce::BlockFileInfo> MapTask::Finish(Emitter* out) {
  absl::Status status = map_->Finish(out == nullptr ? output_.get() : out);
  if (!status.ok()) return status;
  if (passing_ != nullptr) skipped_ = passing_->skipped();
  passing_ = nullptr;
  // Ends the worker process before the rest is written.
  map_.reset();
  return output_->Finish();
}

absl::StatusOr<mapreduce::ReduceTaskResult> RunReduce(
    const JobCode& code, std::vector<std::unique_ptr<mapreduce::BlockSource>> sources,
    const std::vector<std::string>& skip, const TaskOutput& output) {
  auto reduce = code.Reduce();
  if (!reduce.ok()) return reduce.status();
  mapreduce::ReduceTaskOptions options;
  options.output = OutputOptionsOf(code, output);
  options.aggregator = code.aggregator();
  std::optional<GuardedReduce> guarded;
  if (*reduce != nullptr) options.reduce = &guarded.emplace(code, reduce->get(), skip);
  options.reduce_keeps_order = code.reduce_keeps_order();
  return mapreduce::RunReduceTask(std::move(sources), options);
}

}  // namespace kvd::jobs
