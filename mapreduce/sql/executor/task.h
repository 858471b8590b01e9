// Runs one task of a compiled query, from its inputs to a shuffle file. Knows nothing of stores.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/sql/executor/base/task_options.h"

namespace kvd::sql {

struct TaskResult {
  mapreduce::BlockFileInfo info;
  std::vector<mapreduce::BadRecordPayload> skipped;
  std::map<std::string, int64_t> doubts;  // see doubt_counters.h
};

// In the outputs of the last stage, keys are unique, and values are rows
// of CSV. The keys ascend over the tasks, except for those of a KeyedResultSink. An error in the
// query or its data is INVALID_ARGUMENT without a BadRecordPayload; an exceeded limit is
// RESOURCE_EXHAUSTED. Errors of the callbacks are returned unchanged.
absl::StatusOr<TaskResult> RunTask(std::string_view program, const TaskOptions& options);

}  // namespace kvd::sql
