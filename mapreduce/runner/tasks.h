// The two kinds of tasks as this store's data path runs them: a job's functions put together with
// the shuffle (mapreduce/dataflow). Knows nothing of where records come from.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/dataflow/map_output.h"
#include "mapreduce/dataflow/reduce_task.h"
#include "mapreduce/interface/function.h"
#include "mapreduce/runner/job_code.h"
#include "mapreduce/runner/passing_map.h"

namespace kvd::jobs {

// Where a task puts its file.
struct TaskOutput {
  std::string directory;  // for what is spilled; it exists
  std::string path;
  uint32_t partitions = 1;
  std::vector<std::string> splitters;        // Order::kTotal
  bool sync = false;                         // it is the job's output
  mapreduce::DiskRoom* disk_room = nullptr;  // may be null
  // In this process, whatever the job may have. What is written does not depend on it.
  uint64_t memory_max = UINT64_MAX;
};

// The options of a task's file, with one partition and without the job's functions.
mapreduce::MapOutputOptions OutputOptionsOf(const JobCode& code, const TaskOutput& output);

// From records to a shuffle file. Used by one thread.
class MapTask {
 public:
  // `code` outlives it.
  static absl::StatusOr<std::unique_ptr<MapTask>> Create(const JobCode* code,
                                                         const TaskOutput& output);

  // With what is emitted going to `out`, which passes it on to output(); null: straight there.
  absl::Status Map(std::span<const mapreduce::Record> batch, mapreduce::Emitter* out = nullptr);
  // The last call. Unless it succeeds, nothing is left on the disk.
  absl::StatusOr<mapreduce::BlockFileInfo> Finish(mapreduce::Emitter* out = nullptr);
  mapreduce::MapOutput* output() { return output_.get(); }
  // Bad records that were left out; after Finish.
  const std::vector<BadRecord>& skipped() const { return skipped_; }

 private:
  explicit MapTask(const JobCode* code) : code_(code) {}

  const JobCode* const code_;
  std::unique_ptr<mapreduce::Partitioner> partitioner_;
  std::unique_ptr<mapreduce::ReduceFunction> combine_;
  std::unique_ptr<mapreduce::MapFunction> map_;
  const PassingMap* passing_ = nullptr;  // `map_`, if it is one
  std::vector<BadRecord> skipped_;
  std::unique_ptr<mapreduce::MapOutput> output_;
};

// From what maps left for one partition, in their order, to the job's output. `skip`: keys that
// the reduce function is not called with.
absl::StatusOr<mapreduce::ReduceTaskResult> RunReduce(
    const JobCode& code, std::vector<std::unique_ptr<mapreduce::BlockSource>> sources,
    const std::vector<std::string>& skip, const TaskOutput& output);

}  // namespace kvd::jobs
