// Joins a stream with a small side, which each task holds in a hash table.
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The arguments outlive the result. The small side is read at the first batch.
std::unique_ptr<Consumer> MakeStep(const BroadcastJoinStep& step, TaskContext& task,
                                   Consumer* next);

}  // namespace kvd::sql
