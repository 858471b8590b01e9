// The descriptors that are published with the rows of a job's output. Pure.
#pragma once

#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "proto/types/table_descriptor.h"

namespace kvd::jobs {

// Empty unless the result is that of a query or of a join of tables.
std::vector<std::string> OutputColumns(const JobSpec& spec);

// The keys of the descriptors at and below the output prefix. Nothing if the output is not in keys,
// overlaps the descriptors' own keys, or has a prefix too long for a descriptor.
std::optional<KeyRange> OutputDescriptorKeys(const JobSpec& spec);
// The output's range, split at the tables that the job writes.
std::vector<KeyRange> OutputRanges(const JobSpec& spec);

// All descriptors at and below the output prefix once the output is published. `present`: the parts
// of OutputRanges(spec), with `has_rows` if the output is merged. INVALID_ARGUMENT if rows of two
// layouts would share a descriptor.
absl::StatusOr<TableCatalog> OutputDescriptors(const JobSpec& spec,
                                               const std::vector<TablePart>& present);

// INVALID_ARGUMENT unless a DROP statement may delete the output's prefix. `present`: the parts of
// that prefix, with `has_rows`.
absl::Status CheckDrop(const Destination& output, const std::vector<TablePart>& present);

}  // namespace kvd::jobs
