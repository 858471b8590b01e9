// Writes the rows of a query's result as CSV, under keys of the form TASK/ROW. An empty field is
// NULL, and the empty text is "".
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The arguments outlive the result.
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const ResultSink& sink, TaskContext& task);
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const KeyedResultSink& sink,
                                                         TaskContext& task);

}  // namespace kvd::sql
