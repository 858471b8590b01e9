// The public SDK's jobs from and to the protocol's messages. Pure functions.
#pragma once

#include "absl/status/statusor.h"
#include "kvd/jobs.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::client {

// INVALID_ARGUMENT for text that is no UTF-8.
absl::StatusOr<v1::JobSpec> ToMessage(const JobSpec& spec);
std::string PhaseName(v1::JobStatus::Phase::Name name);
JobStatus FromMessage(const v1::JobStatus& message);
JobDryRun FromMessage(const v1::DryRunResponse& message);
JobLog FromMessage(const v1::FetchLogResponse& message);
JobFunctions FromMessage(const v1::ListFunctionsResponse& message);
std::vector<JobSetting> FromMessage(const v1::ListJobSettingsResponse& message);

}  // namespace kvd::client
