// Merges the pairs of partial_aggregation.h into one row for each group.
#pragma once

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The arguments outlive the result.
PairOperator MakeFinalAggregation(const Aggregation& aggregation, Consumer* next);

absl::Status RunSource(const AggregateSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
