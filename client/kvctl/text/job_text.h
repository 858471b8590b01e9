// What kvctl shows of jobs. What stores and users' code say is escaped. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::kvctl {

// running, done, ...
std::string StateName(v1::JobStatus::State state);

// A line a job.
std::string JobsText(const v1::ListJobsResponse& jobs);
// All there is to say of one, but its code's source.
std::string JobText(const v1::JobStatus& job);
// One line: for a job that has succeeded, its skipped records, its counts of nulls and missing
// fields, and its note; for a failed or cancelled job, the cause.
std::string JobSummary(const v1::JobStatus& job);

// One line about an SQL job that has succeeded: its rows and its duration.
std::string SqlSummary(const v1::JobStatus& job);
// One line with the number of skipped bad records and the first cause; empty if there are none.
std::string SkippedText(const v1::JobStatus& job);

// What a user may not have meant, though the job is done; a line each.
std::string WarningsText(const v1::JobStatus& job);
std::string DurationText(uint64_t millis);
// JobStatus.warnings, as lines for standard error.
std::string DoubtsText(const v1::JobStatus& job);

// How far it is, for a terminal of that width: a line for the job, one for each phase.
std::vector<std::string> ProgressLines(const v1::JobStatus& job, size_t width);
// The same in one line, for a file.
std::string ProgressLine(const v1::JobStatus& job);

std::string LogText(const v1::FetchLogResponse& log);
std::string DryRunText(const v1::DryRunResponse& run);

// Recipes, functions and worker programs.
std::string FunctionsText(const v1::ListFunctionsResponse& all);
// Recipes and functions of that name, dashes or not. NOT_FOUND naming what there is.
absl::StatusOr<v1::ListFunctionsResponse> FunctionsOf(const v1::ListFunctionsResponse& all,
                                                      const std::string& name);
// Those, with their parameters.
std::string FunctionText(const v1::ListFunctionsResponse& some);

}  // namespace kvd::kvctl
