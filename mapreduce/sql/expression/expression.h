// Typed expressions over the columns of a row. Immutable values.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "mapreduce/sql/functions/function.h"

namespace kvd::sql {

struct Expression;
using ExpressionPtr = std::shared_ptr<const Expression>;
using Expressions = std::vector<ExpressionPtr>;

// The outcomes of Compare for which a comparison is true.
inline constexpr uint32_t kLess = 1;
inline constexpr uint32_t kEqual = 2;
inline constexpr uint32_t kGreater = 4;
// The outcomes of the same comparison with its operands exchanged.
constexpr uint32_t Mirrored(uint32_t outcomes) {
  return (outcomes & kEqual) | (outcomes & kLess) << 2 | (outcomes & kGreater) >> 2;
}

struct Expression {
  // The numbers are part of a compiled query.
  enum class Kind : uint8_t {
    kConstant = 1,
    kColumn = 2,
    kCall = 3,
    kCompare = 4,  // two arguments of one type
    // The next four evaluate an argument only for the rows whose result is still open.
    kAnd = 5,
    kOr = 6,
    kCase = 7,  // condition, result, condition, result, ..., default
    kCoalesce = 8,
    kNot = 9,
    kIsNull = 10,
    kInList = 11,  // an operand, and constants of its type
  };

  Value constant() const { return value.has_bytes() ? Value::Bytes(bytes) : value; }

  Kind kind = Kind::kConstant;
  Type type = Type::kUnknown;
  Expressions arguments;
  uint32_t number = 0;  // kColumn: the column; kCompare: the outcomes
  // kCall. It must outlive the expression, as the functions of the catalog do.
  const Function* function = nullptr;
  Value value;  // kConstant, with its bytes in `bytes`
  std::string bytes;
  // The size of the tree, without the constants of kInList. Saturates.
  uint32_t nodes = 1;
};

ExpressionPtr MakeConstant(Type type, const Value& value);
ExpressionPtr MakeColumn(Type type, uint32_t column);
// The arguments have the function's types.
ExpressionPtr MakeCall(const Function* function, Expressions arguments);
ExpressionPtr MakeCompare(uint32_t outcomes, ExpressionPtr left, ExpressionPtr right);
// For the kinds from kAnd on.
ExpressionPtr MakeOperation(Expression::Kind kind, Expressions arguments);
// A copy of `expression` with other arguments of the same types.
ExpressionPtr WithArguments(const Expression& expression, Expressions arguments);

}  // namespace kvd::sql
