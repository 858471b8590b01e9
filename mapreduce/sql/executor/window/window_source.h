// Computes window functions over the sorted rows of a WindowSink, one partition at a time.
#pragma once

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

absl::Status RunSource(const WindowSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
