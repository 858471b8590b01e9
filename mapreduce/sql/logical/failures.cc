#include "mapreduce/sql/logical/failures.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <variant>

namespace kvd::sql {
namespace {

bool AcceptsAllValues(const Expression& call) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"+",     "-",        "*",       "||",         "->",       "->>",         "~~",   "abs",
       "round", "greatest", "least",   "length",     "lower",    "upper",       "left", "right",
       "btrim", "concat",   "extract", "date_trunc", "to_jsonb", "jsonb_typeof"});
  const Function& function = *call.function;
  if (function.name == kCastName) {
    const Type from = function.arguments[0];
    return function.result == Type::kText ||
           (from != Type::kText && from != Type::kJson && from < function.result);
  }
  if (function.name == "/" || function.name == "%") {
    const Expression& divisor = *call.arguments[1];
    return divisor.kind == Expression::Kind::kConstant && divisor.value.integer != 0;
  }
  return std::ranges::count(kNames, function.name) != 0;
}

}  // namespace

bool CanFail(const Expression& expression) {
  if (expression.kind == Expression::Kind::kCall && !AcceptsAllValues(expression)) return true;
  return std::ranges::any_of(expression.arguments,
                             [](const ExpressionPtr& argument) { return CanFail(*argument); });
}

bool CanFail(const Relation& subquery, const ColumnSet& outer, bool in_conditions) {
  std::vector<const Relation*> open = {&subquery};
  std::set<const Relation*> seen;
  bool fails = false;
  while (!open.empty() && !fails) {
    const Relation* relation = open.back();
    open.pop_back();
    if (Intersection(relation->free, outer).empty() || !seen.insert(relation).second) continue;
    Relation::Operator op = relation->op;
    const bool filters =
        std::holds_alternative<Selection>(op) || std::holds_alternative<Joined>(op);
    fails = std::holds_alternative<Unnesting>(op);
    VisitExpressions(op, [&](const ExpressionPtr& part) {
      fails |= (!filters || (in_conditions && ReadsAny(*part, outer))) && CanFail(*part);
    });
    for (const RelationPtr& input : InputsOf(*relation)) open.push_back(input.get());
  }
  return fails;
}

}  // namespace kvd::sql
