// Matches the descriptors of a job's input to its rows, and turns them into the parameters of the
// built-in functions that read fields. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "proto/types/table_descriptor.h"

namespace kvd::jobs {

// Whether the map function takes its format and columns from descriptors.
bool ReadsByDescriptor(const JobSpec& spec);
// Whether the job reads only the records of an input that is a collection. Other jobs receive its
// definition and its index entries too: a copy needs them, and a user's code may rely on them.
bool ReadsOnlyRecords(const JobSpec& spec);
// Whether the job's output is rows of its input under their own keys.
bool CopiesRows(const JobSpec& spec);

// The inputs in key order, split where the side of a join changes.
std::vector<KeyRange> InputRanges(const JobSpec& spec);
// The value of JobSpec::tables. `parts`: those of InputRanges(spec). FAILED_PRECONDITION if a table
// is incomplete; INVALID_ARGUMENT if the job can't read the tables.
absl::StatusOr<std::vector<InputTable>> ChooseTables(const JobSpec& spec,
                                                     const std::vector<TablePart>& parts,
                                                     uint32_t cluster_version);

// "left-" or "right-" for a key on that side of a join, else empty.
std::string SideOfKey(const JobSpec& spec, std::string_view key);
// The spec with the parameters that `spec.tables` stand for; the job's own take precedence. Each
// side is read as its first table, except that `table` (may be null) replaces that of its side.
JobSpec BindTables(const JobSpec& spec, const InputTable* table = nullptr);

}  // namespace kvd::jobs
