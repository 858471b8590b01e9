// The sources that read no input.
#pragma once

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

absl::Status RunSource(const ValuesSource& source, TaskContext& task, Consumer* next);
absl::Status RunSource(const RowsSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
