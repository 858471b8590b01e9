// The calls that precede the job of an SQL statement. Shared by the SDK and kvctl.
#pragma once

#include <string_view>

#include "client/lib/connection/jobs_client.h"
#include "kvd/sql.h"

namespace kvd::client {

// The name of the one column that EXPLAIN returns.
inline constexpr char kPlanColumn[] = "QUERY PLAN";

// The job of a statement, with all options but the nonce applied.
absl::StatusOr<v1::PrepareQueryResponse> PrepareStatement(JobsClient* client, std::string_view text,
                                                          const SqlOptions& options);
absl::StatusOr<v1::ExplainQueryResponse> ExplainStatement(JobsClient* client,
                                                          const v1::JobSpec& spec);

}  // namespace kvd::client
