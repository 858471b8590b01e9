// Jobs as the protocol has them (proto/kvd/v1/jobs.proto) to plain values and back. Pure functions.
#pragma once

#include "absl/status/statusor.h"
#include "kvd/v1/jobs.pb.h"
#include "mapreduce/coordinator/attempt_log.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/status.h"

namespace kvd::jobs {

// With what its recipe gives. INVALID_ARGUMENT that names the field and what could stand there;
// whether the job makes sense is for Validate to say.
absl::StatusOr<JobSpec> FromMessage(const v1::JobSpec& message);
// Says all there is to it, without a recipe: FromMessage gives the same spec again.
v1::JobSpec ToMessage(const JobSpec& spec);

Query FromMessage(const v1::Query& message);
// The start of the text on one line: at most `bytes_max` bytes, of which the last are "..." if it
// is cut. Requires: bytes_max >= 3.
std::string QuerySummary(std::string_view text, size_t bytes_max);
// FAILED_PRECONDITION if a cluster of this version cannot run queries.
absl::Status CheckQueriesSupported(uint32_t cluster_version);

// `brief`: without sources and parameters of code, counters and bad records, and with only the
// start of a query.
v1::JobStatus ToMessage(const JobStatus& status, bool brief);

// `now_ms` is the wall clock at `now`.
v1::GetJobResponse::Attempt ToMessage(const AttemptLog::Record& record, MonotonicTime now,
                                      uint64_t now_ms);
v1::ListJobSettingsResponse ToMessage(const Settings& settings);

// Built-in functions and recipes. The worker programs of a store are for the caller to add.
v1::ListFunctionsResponse FunctionsMessage();

}  // namespace kvd::jobs
