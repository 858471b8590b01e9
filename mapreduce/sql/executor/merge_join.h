// Joins two shuffled sides. The right rows of a key come first, and are spilled if they are many.
#pragma once

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// Reads the pairs of two ShuffleSinks. The arguments outlive the result.
PairOperator MakeMergeJoin(const Join& join, TaskContext& task, Consumer* next);

absl::Status RunSource(const JoinSource& source, TaskContext& task, Consumer* next);
// Reads both sides twice.
absl::Status RunSource(const FullJoinSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
