// Passes rows to a later stage, partitioned by the hash of their keys and sorted by those keys.
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The arguments outlive the result.
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const ShuffleSink& sink,
                                                         TaskContext& task);
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const WindowSink& sink, TaskContext& task);

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const RangeSink& sink, TaskContext& task);
absl::Status RunSource(const SortedSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
