// Decodes the records of a table into typed rows.
#pragma once

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// Decodes only the source's columns. A record with a cell that does not fit its type is bad.
absl::Status RunSource(const ScanSource& source, TaskContext& task, Consumer* next);
absl::Status RunSource(const IndexSource& source, TaskContext& task, Consumer* next);

}  // namespace kvd::sql
