// The options that describe the cells of a CSV file, and their form in a descriptor. Pure.
//
//   rules = (option value)*    one row of CSV; an option is a flag of kvctl import
#pragma once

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

  bool empty() const {
    return nulls.empty() && !quoted_nulls && !decimal_mark && time_formats.empty();
  }
};

// Empty if no option is set.
std::string EncodeRules(const CellRules& rules);
// FAILED_PRECONDITION if they are malformed, or have an option that this version lacks.
absl::StatusOr<CellRules> DecodeRules(std::string_view encoded);
// As flags: --null "N/A" --decimal-mark ",".
std::string DescribeRules(std::string_view encoded);

// The options of an import, together with those that it takes from its table.
struct ImportRules {
  CellRules all;
  CellRules inherited;
  std::vector<std::string> dropped_nulls;  // the table's markers that the import's own replace

  // FAILED_PRECONDITION if a file with this delimiter may not use the inherited options.
  absl::Status CheckDelimiter(char delimiter) const;
  // Lines for the user.
  std::vector<std::string> Notes() const;
};

// An option of `own` takes precedence.
ImportRules InheritRules(const CellRules& table, CellRules own);

}  // namespace kvd::tables
