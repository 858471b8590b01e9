// The text of queries, as trees. Pure.
//
//   list       = expression [as NAME] {, expression [as NAME]}
//   expression = expression or expression | expression and expression | not expression
//              | operand [(= | != | < | <= | > | >= | ~) operand | is [not] null]
//   operand    = NAME | "NAME" | $COLUMN | 'TEXT' | NUMBER | NAME([list]) | (expression)
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::mapreduce {

struct Syntax {
  enum class Kind { kColumn, kText, kNumber, kCall };
  Kind kind = Kind::kColumn;
  std::string text;  // kCall: the function or operator, in small letters
  std::vector<Syntax> arguments;
  std::string name;  // of an item of a list: behind "as", or its own text
};

// INVALID_ARGUMENT says what was expected where.
absl::StatusOr<std::vector<Syntax>> ParseList(std::string_view text);
// The columns of the result of a list.
std::vector<std::string> ColumnNames(const std::vector<Syntax>& list);
// A column's name as it is written in a query.
std::string QuotedName(const std::string& name);

}  // namespace kvd::mapreduce
