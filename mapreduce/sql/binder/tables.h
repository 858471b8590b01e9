// From the names of tables to prefixes, and from descriptors to columns. Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/graph.h"
#include "mapreduce/sql/binder/diagnostics.h"
#include "mapreduce/sql/program/program.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {

// The prefix of a RangeVar, or of the List that names the object of a DROP.
std::string PrefixOfName(const Syntax& name, Diagnostics& diagnostics);

struct PrefixCall {
  std::string prefix;
  bool pairs = false;  // kv() rather than table_at()
};
// The FuncCall of a RangeFunction.
const Syntax& CallOf(const Syntax& range);
// Nothing unless the RangeFunction calls kv() or table_at().
std::optional<PrefixCall> PrefixOfCall(const Syntax& range, const jobs::Query& query,
                                       Diagnostics& diagnostics);
// The prefixes of all tables that occur in the statement.
std::set<std::string> FindPrefixes(const Syntax& statement, const jobs::Query& query,
                                   Diagnostics& diagnostics);

// The columns key and value.
ScanSource PairsSource();
// The fields of the tables under the prefix, matched by name; PairsSource if there is no table.
// Unless `allow_missing`: NOT_FOUND, with a hint, if it has neither keys nor a descriptor of its
// own.
absl::StatusOr<ScanSource> TableSource(const std::string& prefix,
                                       const std::vector<TablePart>& parts, bool allow_missing);

// The key of the definition, if a collection can have this prefix (docs/internals/collections.md).
std::optional<std::string> CollectionKey(const std::string& prefix);
// The prefix of the records, if `prefix` is a collection.
std::optional<std::string> RecordsOfCollection(const std::string& prefix,
                                               const std::vector<TablePart>& parts);
// The column value; or, if `records` has a descriptor with types, its fields other than id and
// value.
ScanSource RecordsSource(const std::string& records, const std::vector<TablePart>& parts);

}  // namespace kvd::sql
