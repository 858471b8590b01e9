// The job of an SQL statement. Pure; each function parses the statement, so a store calls them off
// its loop. All errors are INVALID_ARGUMENT.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/sql/compiler.h"

namespace kvd::jobs {

struct PreparedQuery {
  JobSpec spec;  // without a name
  bool explain = false;
};

absl::StatusOr<PreparedQuery> PrepareQuery(const Query& query);

// See sql::Statement::collection_keys. Empty for an invalid statement.
std::vector<std::string> CollectionKeysOf(const Query& query);

struct BindOptions {
  Timestamp at;                // the query's value of now()
  bool explains = false;       // no job will run, so the statement may be an EXPLAIN
  bool allow_missing = false;  // see sql::Environment
  uint32_t cluster_version = kProgramClusterVersion;
  uint64_t cores = 1;
};

// Binds `spec.query` to `spec.tables`. Fails if the inputs, the output or `standing` differ from
// those that PrepareQuery gives: permissions are checked for the spec, not for the statement.
absl::StatusOr<std::shared_ptr<const sql::BoundQuery>> BindQuery(const JobSpec& spec,
                                                                 const BindOptions& options);

}  // namespace kvd::jobs
