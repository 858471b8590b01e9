// The types that a user declares for columns, as NAME=TYPE. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/types/table_descriptor.h"

namespace kvd::tables {

// Accepts PostgreSQL's names and the usual aliases of a type, in any case. INVALID_ARGUMENT lists
// the types.
absl::StatusOr<std::vector<ColumnType>> ParseDeclarations(const std::vector<std::string>& texts);

// Gives each declaration the exact name of its column. A name also matches a column of CSV in
// another case, if that is unambiguous. INVALID_ARGUMENT if there is no such column, or if a column
// is declared twice.
absl::StatusOr<std::vector<ColumnType>> MatchColumns(const TableLayout& layout,
                                                     std::vector<ColumnType> declarations);

// The entry with this name; null if there is none.
const ColumnType* FindColumn(const std::vector<ColumnType>& types, std::string_view name);
// Replaces the entry with the same name, or adds one.
void SetColumn(const ColumnType& column, std::vector<ColumnType>* types);

}  // namespace kvd::tables
