// The steps that transform one batch at a time.
#pragma once

#include <memory>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The arguments outlive the results.
std::unique_ptr<Consumer> MakeStep(const FilterStep& step, TaskContext& task, Consumer* next);
std::unique_ptr<Consumer> MakeStep(const ProjectStep& step, TaskContext& task, Consumer* next);
std::unique_ptr<Consumer> MakeStep(const SampleStep& step, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
