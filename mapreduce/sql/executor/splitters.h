// The boundaries between the key ranges of a parallel sort.
#pragma once

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/partitioners.h"
#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

absl::Status RunSource(const SplittersSource& source, TaskContext& task, Consumer* next);

// `stage` has written the rows of a SplittersSource with a SpreadSink.
absl::StatusOr<mapreduce::RangePartitioner> ReadSplitters(uint32_t stage, TaskContext& task);

}  // namespace kvd::sql
