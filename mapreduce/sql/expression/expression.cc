#include "mapreduce/sql/expression/expression.h"

#include <algorithm>
#include <utility>

namespace kvd::sql {
namespace {

ExpressionPtr Complete(Expression expression) {
  uint64_t nodes = 1;
  for (const ExpressionPtr& argument : expression.arguments) {
    nodes += argument->nodes;
    if (expression.kind == Expression::Kind::kInList) break;
  }
  expression.nodes = static_cast<uint32_t>(std::min<uint64_t>(nodes, UINT32_MAX));
  return std::make_shared<const Expression>(std::move(expression));
}

}  // namespace

ExpressionPtr MakeConstant(Type type, const Value& value) {
  Expression constant{.type = type, .value = value};
  if (value.has_bytes()) {
    constant.bytes = value.bytes();
    constant.value = Value::Bytes("");
  }
  return Complete(std::move(constant));
}

ExpressionPtr MakeColumn(Type type, uint32_t column) {
  return Complete({.kind = Expression::Kind::kColumn, .type = type, .number = column});
}

ExpressionPtr MakeCall(const Function* function, Expressions arguments) {
  return Complete({.kind = Expression::Kind::kCall,
                   .type = function->result,
                   .arguments = std::move(arguments),
                   .function = function});
}

ExpressionPtr MakeCompare(uint32_t outcomes, ExpressionPtr left, ExpressionPtr right) {
  return Complete({.kind = Expression::Kind::kCompare,
                   .type = Type::kBoolean,
                   .arguments = {std::move(left), std::move(right)},
                   .number = outcomes});
}

ExpressionPtr MakeOperation(Expression::Kind kind, Expressions arguments) {
  bool chooses = kind == Expression::Kind::kCase || kind == Expression::Kind::kCoalesce;
  Type type = chooses ? arguments.back()->type : Type::kBoolean;
  return Complete({.kind = kind, .type = type, .arguments = std::move(arguments)});
}

ExpressionPtr WithArguments(const Expression& expression, Expressions arguments) {
  Expression copy = expression;
  copy.arguments = std::move(arguments);
  return Complete(std::move(copy));
}

}  // namespace kvd::sql
