// The options that describe the cells and keys of a file, and their form in a descriptor. Pure.
//
//   rules = (option value)*    one row of CSV; an option is a flag of kvctl import
//
// Release 0.4.0 refuses options that it does not know. The later ones are therefore stored as null
// markers that no cell has: "--null" followed by a zero byte, the option, "=" and the value.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/tools/types/local_forms.h"

namespace kvd::tables {

struct CellRules {
  std::vector<std::string> nulls;  // cells that mean NULL, beside the empty one
  // Whether a quoted cell can be NULL. Unset: it can, and the user has not said so.
  std::optional<bool> quoted_nulls;
  std::optional<char> decimal_mark;
  std::vector<TimeFormat> time_formats;
  std::vector<std::string> column_nulls = {};  // COLUMN=TEXT
  // These two convert no cell, and do not count for empty(). See table_options.h.
  std::vector<std::string> key = {};
  std::map<std::string, std::string> reader = {};  // values by option

  // The markers of `column_nulls` for one column, whose name matches in any case.
  std::vector<std::string> NullsOf(std::string_view column) const;

  bool empty() const {
    return nulls.empty() && !quoted_nulls && !decimal_mark && time_formats.empty() &&
           column_nulls.empty();
  }
};

// Empty if no option is set.
std::string EncodeRules(const CellRules& rules);
// FAILED_PRECONDITION if they are malformed, or have an option that this version lacks.
absl::StatusOr<CellRules> DecodeRules(std::string_view encoded);
// Whether two encoded rules differ at most in the key and the reader's options.
bool ConvertAlike(std::string_view a, std::string_view b);
// As flags: --null "N/A" --decimal-mark ",".
std::string DescribeRules(std::string_view encoded);

// The options of an import, together with those that it takes from its table.
struct ImportRules {
  CellRules all;
  CellRules inherited;
  std::vector<std::string> dropped_nulls;  // the table's markers that the import's own replace
  std::string forgotten = {};  // as flags: the table's options, if its columns are replaced

  // FAILED_PRECONDITION if a file with this delimiter may not use the inherited options.
  absl::Status CheckDelimiter(char delimiter) const;
  // Those of the import's own `column_nulls` that name none of the columns.
  std::vector<std::string> UnmatchedNulls(const std::vector<std::string>& columns) const;
  // Lines for the user.
  std::vector<std::string> Notes() const;
};

// An option of `own` takes precedence.
ImportRules InheritRules(const CellRules& table, CellRules own);

}  // namespace kvd::tables
