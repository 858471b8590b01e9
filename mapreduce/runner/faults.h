// Finds the record that is at fault for an error of a job's code.
#pragma once

#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "mapreduce/interface/function.h"
#include "mapreduce/runner/job_code.h"

namespace kvd::jobs {

// Whether the error is about what was emitted, and names no record.
bool BlamesNobody(const absl::Status& status);

// The error as one that the record, or the key of a reduce function, is at fault for.
absl::Status BlameRecord(const JobCode& code, std::string_view key, const absl::Status& status);

// A worker process sends pairs in batches, so a refused pair does not tell its record: maps the
// records of the batch once more, one by one. `refused` if none of them is at fault alone.
absl::Status FindFault(const JobCode& code, const absl::Status& refused,
                       std::span<const mapreduce::Record> batch);

}  // namespace kvd::jobs
