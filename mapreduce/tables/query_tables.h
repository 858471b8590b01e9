// The tables of an SQL query as they are logged in JobSpec::tables. Pure.
//
// A query has one InputTable for each part of its inputs, with this `descriptor`:
//
//   flags (1 B: bit 0 described, bit 1 has rows) descriptor types
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "proto/types/table_descriptor.h"

namespace kvd::jobs {

// `parts`: those of the job's inputs, in key order, with `has_rows`. FAILED_PRECONDITION if a table
// is incomplete; INVALID_ARGUMENT if the descriptors exceed kInputTableBytesMax.
absl::StatusOr<std::vector<InputTable>> QueryTables(const std::vector<TablePart>& parts);
// The parts that `spec.tables` were made of.
std::vector<TablePart> QueryParts(const JobSpec& spec);

}  // namespace kvd::jobs
