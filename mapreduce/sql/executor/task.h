// Runs one task of a compiled query, from its inputs to a shuffle file. Knows nothing of stores.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/files/block_source.h"
#include "mapreduce/dataflow/map_output.h"
#include "mapreduce/interface/bad_record.h"

namespace kvd::sql {

using RecordSink = std::function<absl::Status(std::span<const mapreduce::Record>)>;
using BlockSources = std::vector<std::unique_ptr<mapreduce::BlockSource>>;

struct TaskOptions {
  uint32_t stage = 0;
  uint32_t task = 0;  // from 0, within the stage
  // Passes the rows of the task's split to the sink. Returns the sink's first error unchanged.
  std::function<absl::Status(const RecordSink&)> scan;
  // The partition that this task reads of each output of an earlier stage, in task order.
  std::function<absl::StatusOr<BlockSources>(uint32_t stage)> open;
  // Called between batches, also while no input is read. An error ends the task.
  std::function<absl::Status()> pause;
  // Without partitioner, aggregator and combine function.
  mapreduce::MapOutputOptions output;
  uint64_t bad_records = 0;  // that the task may skip
};

struct TaskResult {
  mapreduce::BlockFileInfo info;
  std::vector<mapreduce::BadRecordPayload> skipped;
};

// In the outputs of the last stage, keys are unique and ascend over the tasks, and values are rows
// of CSV. An error in the query or its data is INVALID_ARGUMENT without a BadRecordPayload; an
// exceeded limit is RESOURCE_EXHAUSTED. Errors of the callbacks are returned unchanged.
absl::StatusOr<TaskResult> RunTask(std::string_view program, const TaskOptions& options);

}  // namespace kvd::sql
