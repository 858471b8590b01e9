// Set-returning functions.
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// `task` and `next` outlive the results.
std::unique_ptr<Consumer> MakeStep(const ExpandStep& step, TaskContext& task, Consumer* next);
std::unique_ptr<Consumer> MakeStep(const UnnestStep& step, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
