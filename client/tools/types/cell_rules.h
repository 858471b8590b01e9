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

// Sets the options that `rules` lacks to those of `table`, and returns these options.
CellRules InheritRules(const CellRules& table, CellRules* rules);

}  // namespace kvd::tables
