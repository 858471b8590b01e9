// Translates the syntax of a query into SQL expressions. Used by one thread.
#pragma once

#include <optional>

#include "mapreduce/functions/query/cells.h"
#include "mapreduce/functions/query/column_types.h"
#include "mapreduce/functions/query/date_conversions.h"
#include "mapreduce/functions/query/syntax/syntax.h"
#include "mapreduce/sql/expression/expression.h"

namespace kvd::mapreduce {

// A translated expression. Its columns are those of Compiler::columns(), of type text, with NULL
// in place of the empty text.
struct Operand {
  enum class Type { kCell, kText, kNumber, kTruth };

  // `value` as a text. A truth is "true" or "false".
  sql::ExpressionPtr Text() const;

  Type type = Type::kCell;
  // A boolean for kTruth, else a text: a result shows a number as its cell has it.
  sql::ExpressionPtr value = sql::MakeConstant(sql::Type::kText, {});
  // Set for a date, whose type is kText: its first instant (see date_conversions.h).
  sql::ExpressionPtr instant;
  sql::Type stored = sql::Type::kUnknown;  // of a column: see ColumnTypes::Of
};

class Compiler {
 public:
  // For reducers, which need the types of expressions but never run them, and lack the date format.
  Compiler() : numbers_(NumberStyle::kPlain), reads_dates_(false) {}
  // Types describe cells in their standard forms, so they count only without other formats.
  Compiler(NumberStyle numbers, DateFormat dates, ColumnTypes types = {})
      : numbers_(numbers), dates_(std::move(dates)), types_(std::move(types)) {}

  // After an error, which status() keeps, the results are meaningless.
  Operand Any(const Syntax& syntax);
  Operand Number(const Syntax& syntax);
  Operand Truth(const Syntax& syntax);
  // For a result that does not show the cell: equal values of a typed column get one text.
  Operand Value(const Syntax& syntax);
  // A key that is joined with a column of the type `other`. If either is bigint or date, equal
  // values get its form: 7.0 and 007 become 7, and a timestamp at midnight becomes a date.
  Operand JoinKey(const Syntax& syntax, sql::Type other);
  // A key of a group or a join, which is compared as text.
  Operand Key(const Syntax& syntax);
  Operand Wrong(const std::string& why);

  const absl::Status& status() const { return status_; }
  // The columns that the expressions read.
  const std::vector<std::string>& columns() const { return columns_; }
  // For each key so far: its index in columns() and its type, if equal values can have different
  // texts.
  using TypedKey = std::optional<std::pair<size_t, sql::Type>>;
  const std::vector<TypedKey>& typed_keys() const { return typed_keys_; }
  // The indexes in columns() of those that a comparison orders as text, although the user has not
  // written text(X).
  const std::vector<size_t>& ordered_texts() const { return ordered_texts_; }

 private:
  // In these two, `of` is the translation of `syntax`.
  sql::ExpressionPtr AsNumeric(const Syntax& syntax, const Operand& of) const;
  // `period`: of the function that takes the instant; null in a comparison.
  sql::ExpressionPtr AsInstant(const Syntax& syntax, const Operand& of, const Period* period);
  // Nothing if the literal is not a valid date, which is an error.
  std::optional<absl::Time> LiteralTime(const Syntax& literal);
  // Nothing unless the comparison is of a column with a literal that is a date.
  std::optional<Operand> CompareColumnWithDate(const Syntax& call, const Operand& left,
                                               const Operand& right);
  // Nothing unless the type of a column decides how to compare.
  std::optional<Operand> CompareByTypes(const Syntax& call, const Operand& left,
                                        const Operand& right);
  Operand Call(const Syntax& call);
  Operand Compare(const Syntax& call);
  Operand Connect(const Syntax& call);
  Operand Match(const Syntax& call);

  const NumberStyle numbers_;
  const DateFormat dates_;
  const ColumnTypes types_;
  const bool reads_dates_ = true;
  std::vector<std::string> columns_;
  std::vector<TypedKey> typed_keys_;
  std::vector<size_t> ordered_texts_;
  absl::Status status_;
};

}  // namespace kvd::mapreduce
