// UNION ALL: passes the rows of several stages to one, without sorting them.
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// `task` outlives the result.
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const SpreadSink& sink, TaskContext& task);

absl::Status RunSource(const UnionSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
