// The inputs, the output and the limits of one task.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/files/block_source.h"
#include "mapreduce/dataflow/map_output.h"
#include "proto/types/key_range.h"

namespace kvd::sql {

using RecordSink = std::function<absl::Status(std::span<const mapreduce::Record>)>;
using BlockSources = std::vector<std::unique_ptr<mapreduce::BlockSource>>;

struct TaskOptions {
  uint32_t stage = 0;
  uint32_t task = 0;  // from 0, within the stage
  // Passes the rows of the task's split to the sink. Returns the sink's first error unchanged.
  std::function<absl::Status(const RecordSink&)> scan;
  // The same, for only those records of a collection that the entries in these ranges name.
  std::function<absl::Status(const std::string& collection, const std::vector<KeyRange>& entries,
                             const RecordSink&)>
      look_up;
  // The partition that this task reads of each output of an earlier stage, in task order.
  std::function<absl::StatusOr<BlockSources>(uint32_t stage)> open;
  // Called between batches, also while no input is read. An error ends the task.
  std::function<absl::Status()> pause;
  // Without partitioner, aggregator and combine function.
  mapreduce::MapOutputOptions output;
  uint64_t bad_records = 0;  // that the task may skip
};

}  // namespace kvd::sql
