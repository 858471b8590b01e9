// Makes functions over the fields of a row from the syntax of a query. Used by one thread.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "mapreduce/functions/query/cells.h"
#include "mapreduce/functions/query/dates.h"
#include "mapreduce/functions/query/syntax/syntax.h"

namespace kvd::mapreduce {

struct RowInHand {
  std::vector<std::string_view> fields;  // as Compiler::columns() names them
  absl::Status status;                   // the first cell that could not be read
};

// Nothing: null.
using TimeOfRow = std::function<std::optional<absl::Time>(RowInHand*)>;

struct Expression {
  enum class Type { kCell, kText, kNumber, kTruth };
  Type type = Type::kCell;
  // Empty: null. A truth is "true" or "false".
  std::function<std::string(RowInHand*)> value;
  // Set for a date, whose type is kText: its first instant.
  TimeOfRow time;
};

class Compiler {
 public:
  // For reducers, which need the types of expressions but never run them, and lack the date format.
  Compiler() : numbers_(NumberStyle::kPlain), reads_dates_(false) {}
  Compiler(NumberStyle numbers, DateFormat dates) : numbers_(numbers), dates_(std::move(dates)) {}

  // After an error, which status() keeps, what they give must not be run.
  Expression Any(const Syntax& syntax);
  Expression Number(const Syntax& syntax);
  Expression Truth(const Syntax& syntax);
  Expression Wrong(const std::string& why);

  const absl::Status& status() const { return status_; }
  // Those that the expressions read.
  const std::vector<std::string>& columns() const { return columns_; }

 private:
  Expression AsNumber(Expression of, const std::string& name) const;
  // Reads `of`, the expression of `syntax`, as a date. `is_operand`: see DateFormat::ReadOperand.
  TimeOfRow AsTime(const Syntax& syntax, const Expression& of, bool is_operand);
  Expression Truncate(const Syntax& call);
  // Nothing unless the comparison is of a column with a literal that is a date.
  std::optional<Expression> CompareColumnWithDate(const Syntax& call, const Expression& left,
                                                  const Expression& right);
  Expression Call(const Syntax& call);
  Expression Compare(const Syntax& call);
  Expression Connect(const Syntax& call);
  Expression Match(const Syntax& call);

  const NumberStyle numbers_;
  const DateFormat dates_;
  const bool reads_dates_ = true;
  std::vector<std::string> columns_;
  absl::Status status_;
};

}  // namespace kvd::mapreduce
