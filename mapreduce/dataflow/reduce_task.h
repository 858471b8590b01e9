// The reduce side of the shuffle: merges one partition of all map outputs, folds the values of each
// key, and leaves a sorted, checksummed file.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"
#include "mapreduce/dataflow/emitters.h"
#include "mapreduce/dataflow/files/block_file.h"
#include "mapreduce/dataflow/files/block_source.h"
#include "mapreduce/dataflow/map_output.h"
#include "mapreduce/interface/function.h"

namespace kvd::mapreduce {

struct ReduceTaskOptions {
  // The output file and the limits of the task. The memory is for the blocks of a merge, and for
  // sorting once more. Requires: one partition, no aggregator and no combine function.
  MapOutputOptions output;
  // What map outputs were made with. Its final values are the output, or what `reduce` is called
  // with, one a key.
  std::optional<AggregatorSpec> aggregator;
  // None: pairs are put out as they are. Outlives the task.
  ReduceFunction* reduce = nullptr;
  // `reduce` emits keys that never fall, such as only those that it is called with. Otherwise what
  // it emits is sorted once more.
  bool reduce_keeps_order = true;
};

struct ReduceTaskResult {
  // hash: the output's identity.
  BlockFileInfo info;
  Counters counters;
};

// `sources`: of each map task, in the order of their numbers, what it has for this partition.
// Values of one key come in that order, and of one task as they were emitted: so the output's bytes
// depend on the map outputs' contents alone. Blocks; unless it succeeds nothing is left on the
// disk.
absl::StatusOr<ReduceTaskResult> RunReduceTask(std::vector<std::unique_ptr<BlockSource>> sources,
                                               const ReduceTaskOptions& options);

}  // namespace kvd::mapreduce
