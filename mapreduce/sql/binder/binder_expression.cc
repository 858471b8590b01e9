// Columns, operators and conditional expressions.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {

ExpressionPtr Binder::BindExpression(const Syntax& node, const Place& place) {
  if (diagnostics_.failed()) return MakeConstant(Type::kUnknown, {});
  const std::string& kind = node.kind;
  if (kind == "ColumnRef") return BindColumn(node, place);
  if (kind == "A_Const") return BindConstant(node);
  if (kind == "ParamRef") return BindParameter(node);
  if (kind == "A_Expr") return BindOperator(node, place);
  if (kind == "BoolExpr") return BindBoolean(node, place);
  if (kind == "NullTest" || kind == "BooleanTest") return BindTest(node, place);
  if (kind == "CaseExpr") return BindCase(node, place);
  if (kind == "TypeCast") return BindCast(node, place);
  if (kind == "FuncCall") return BindFunction(node, place);
  if (kind == "GroupingFunc") return BindGroupingCall(node, place);
  if (kind == "SubLink") return BindSubquery(node, place);
  if (kind == "A_Indirection") return BindSubscripts(node, place);
  if (kind == "SQLValueFunction") return BindClock(node, node["op"].text);
  if (kind == "CoalesceExpr") return BindCoalesce(node, place);
  if (kind != "MinMaxExpr") return diagnostics_.RefuseNode(node);
  const char* name = node["op"].text == "IS_GREATEST" ? "greatest" : "least";
  const Expressions operands = typing_.Unify(node, BindList(node["args"], place), name);
  for (const ExpressionPtr& operand : operands) typing_.NoteOrdered(*operand);
  return typing_.Call(node, name, operands);
}

Expressions Binder::BindList(const Syntax& list, const Place& place) {
  Expressions bound;
  bound.reserve(list.children.size());
  for (const Syntax& item : list.children) bound.push_back(BindExpression(item, place));
  return bound;
}

ExpressionPtr Binder::BindCondition(const Syntax& node, const Place& place, const char* use) {
  return typing_.Convert(node, BindExpression(node, place), Type::kBoolean, use);
}

ExpressionPtr Binder::BindColumn(const Syntax& node, const Place& place) {
  if (node["fields"].children.back().kind == "A_Star")
    return diagnostics_.Refuse(node, "* in an expression");
  std::vector<std::string> names = node["fields"].Strings();
  if (names.size() > 2) {
    return diagnostics_.Refuse(node, "a name with more than two parts",
                               "give the table an alias, or read JSON fields with -> and ->>");
  }
  std::string table = names.size() == 2 ? names[0] : "";
  for (const Place* level = &place; level != nullptr; level = level->outer) {
    ExpressionPtr column = level->scope->Find(node, table, names.back(), diagnostics_);
    if (column == nullptr && !table.empty() && level->scope->HasTable(table))
      return diagnostics_.Fail(node, level->scope->Missing(table, names.back()));
    if (column != nullptr) return column;
  }
  return diagnostics_.Fail(node, place.scope->Missing(table, names.back()));
}

ExpressionPtr Binder::BindOperator(const Syntax& node, const Place& place) {
  const std::string& kind = node["kind"].text;
  std::string name = node["name"].Strings().back();
  if (kind == "AEXPR_SIMILAR") return diagnostics_.Refuse(node, "SIMILAR TO", "use LIKE or ~");
  if (kind == "AEXPR_OP_ANY" || kind == "AEXPR_OP_ALL")
    return diagnostics_.Refuse(node, "ANY or ALL with an array", "use IN (...)");
  if (!node["lexpr"]) return typing_.Call(node, name, {BindExpression(node["rexpr"], place)});
  if (node["lexpr"].kind == "RowExpr" || node["rexpr"].kind == "RowExpr")
    return BindRowOperator(node, place);
  ExpressionPtr left = BindExpression(node["lexpr"], place);
  if (kind == "AEXPR_IN") return BindIn(node, left, place);
  if (kind.find("BETWEEN") != std::string::npos) return BindBetween(node, left, place);
  ExpressionPtr right = BindExpression(node["rexpr"], place);
  if (kind == "AEXPR_NULLIF") {
    Expressions sides = typing_.Unify(node, {left, right}, "NULLIF");
    return typing_.Operation(node, Expression::Kind::kCase,
                             {typing_.Compare(node, kEqual, sides[0], sides[1]),
                              MakeConstant(sides[0]->type, {}), sides[0]});
  }
  if (kind == "AEXPR_DISTINCT" || kind == "AEXPR_NOT_DISTINCT") {
    uint32_t outcomes = kind == "AEXPR_DISTINCT" ? kLess | kGreater : kEqual;
    return typing_.CompareWithNulls(node, outcomes, left, right);
  }
  if (uint32_t outcomes = OutcomesOf(name)) return typing_.Compare(node, outcomes, left, right);
  // With a literal, || would be the concatenation of JSON values.
  auto makes_text = [](Type type, Type other) {
    return type == Type::kText || (type == Type::kUnknown && other != Type::kJson);
  };
  if (name == "||" &&
      (makes_text(left->type, right->type) || makes_text(right->type, left->type))) {
    left = typing_.Cast(node, left, Type::kText);
    right = typing_.Cast(node, right, Type::kText);
  }
  return typing_.Call(node, name, {left, right});
}

ExpressionPtr Binder::BindIn(const Syntax& node, const ExpressionPtr& operand, const Place& place) {
  Expressions all = BindList(node["rexpr"]["items"], place);
  all.insert(all.begin(), operand);
  all = typing_.Unify(node, std::move(all), "IN");
  Expressions list = {all[0]}, tests;
  for (size_t i = 1; i < all.size(); ++i) {
    if (all[i]->kind == Expression::Kind::kConstant) {
      list.push_back(all[i]);
    } else {
      tests.push_back(typing_.Compare(node, kEqual, all[0], all[i]));
    }
  }
  if (list.size() > 1)
    tests.push_back(typing_.Operation(node, Expression::Kind::kInList, std::move(list)));
  ExpressionPtr found = tests.size() == 1
                            ? tests[0]
                            : typing_.Operation(node, Expression::Kind::kOr, std::move(tests));
  bool negated = node["name"].Strings().back() != "=";
  return negated ? typing_.Operation(node, Expression::Kind::kNot, {found}) : found;
}

ExpressionPtr Binder::BindBetween(const Syntax& node, const ExpressionPtr& operand,
                                  const Place& place) {
  Expressions bounds = BindList(node["rexpr"]["items"], place);
  auto within = [&](const ExpressionPtr& low, const ExpressionPtr& high) {
    return typing_.Operation(node, Expression::Kind::kAnd,
                             {typing_.Compare(node, kGreater | kEqual, operand, low),
                              typing_.Compare(node, kLess | kEqual, operand, high)});
  };
  const std::string& kind = node["kind"].text;
  ExpressionPtr test = within(bounds[0], bounds[1]);
  if (kind.ends_with("_SYM"))
    test = typing_.Operation(node, Expression::Kind::kOr, {test, within(bounds[1], bounds[0])});
  if (!kind.starts_with("AEXPR_NOT")) return test;
  return typing_.Operation(node, Expression::Kind::kNot, {test});
}

ExpressionPtr Binder::BindBoolean(const Syntax& node, const Place& place) {
  const std::string& operation = node["boolop"].text;
  std::string name = operation.substr(0, operation.find('_'));
  Expressions operands;
  Place next = place;
  // The conjuncts of a filter have no order, and the planner applies the simple ones first.
  const bool is_ordered = name == "OR" || place.windows != nullptr || !place.guards.empty();
  for (const Syntax& operand : node["args"].children) {
    const ExpressionPtr bound = operands.emplace_back(BindCondition(operand, next, name.c_str()));
    if (is_ordered)
      next.guards.push_back(GuardFrom(operand, name == "OR" ? bound : MakeNot(bound), false));
  }
  Expression::Kind kind = name == "AND"  ? Expression::Kind::kAnd
                          : name == "OR" ? Expression::Kind::kOr
                                         : Expression::Kind::kNot;
  return typing_.Operation(node, kind, std::move(operands));
}

// IS [NOT] NULL, TRUE, FALSE or UNKNOWN.
ExpressionPtr Binder::BindTest(const Syntax& node, const Place& place) {
  bool of_null = node.kind == "NullTest";
  const std::string& test = node[of_null ? "nulltesttype" : "booltesttype"].text;
  if (of_null && node["arg"].kind == "RowExpr") {
    const Expressions row = BindRow(node["arg"], place);
    if (test == "IS_NULL") return TestNulls(node, Expression::Kind::kAnd, row);
    return typing_.Operation(node, Expression::Kind::kNot,
                             {TestNulls(node, Expression::Kind::kOr, row)});
  }
  ExpressionPtr result = of_null ? typing_.Resolve(node, BindExpression(node["arg"], place))
                                 : BindCondition(node["arg"], place, "IS TRUE");
  if (of_null || test.ends_with("UNKNOWN")) {
    result = typing_.Operation(node, Expression::Kind::kIsNull, {result});
  } else {
    if (test.ends_with("FALSE")) result = typing_.Operation(node, Expression::Kind::kNot, {result});
    result = typing_.Operation(node, Expression::Kind::kCoalesce,
                               {result, MakeConstant(Type::kBoolean, Value::Boolean(false))});
  }
  if (!test.starts_with("IS_NOT")) return result;
  return typing_.Operation(node, Expression::Kind::kNot, {result});
}

ExpressionPtr Binder::BindCase(const Syntax& node, const Place& place) {
  ExpressionPtr operand;
  if (node["arg"]) operand = typing_.Resolve(node, BindExpression(node["arg"], place));
  Expressions conditions, results;
  Place next = place;
  if (operand != nullptr) next.guards.push_back(GuardFrom(node["arg"], MakeBoolean(true), true));
  for (const Syntax& branch : node["args"].children) {
    const Syntax& when = branch["expr"];
    conditions.push_back(operand != nullptr
                             ? typing_.Compare(when, kEqual, operand, BindExpression(when, next))
                             : BindCondition(when, next, "CASE/WHEN"));
    next.guards.push_back(GuardFrom(when, conditions.back(), true));
    results.push_back(BindExpression(branch["result"], next));
    next.guards.back() = GuardFrom(when, conditions.back(), false);
  }
  results.push_back(node["defresult"] ? BindExpression(node["defresult"], next)
                                      : MakeConstant(Type::kUnknown, {}));
  results = typing_.Unify(node, std::move(results), "CASE");
  Expressions arguments;
  for (size_t i = 0; i < results.size(); ++i) {
    if (i < conditions.size()) arguments.push_back(conditions[i]);
    arguments.push_back(results[i]);
  }
  return typing_.Operation(node, Expression::Kind::kCase, std::move(arguments));
}

ExpressionPtr Binder::BindCoalesce(const Syntax& node, const Place& place) {
  Expressions operands;
  Place next = place;
  for (const Syntax& operand : node["args"].children) {
    const ExpressionPtr bound = operands.emplace_back(BindExpression(operand, next));
    next.guards.push_back(GuardFrom(operand, MakeIsNull(typing_.Resolve(operand, bound)), true));
  }
  return typing_.Operation(node, Expression::Kind::kCoalesce,
                           typing_.Unify(node, std::move(operands), "COALESCE"));
}

ExpressionPtr Binder::BindSubscripts(const Syntax& node, const Place& place) {
  ExpressionPtr value = BindExpression(node["arg"], place);
  for (const Syntax& step : node["indirection"].children) {
    if (step.kind != "A_Indices" || step["is_slice"])
      return diagnostics_.Refuse(node, "a slice or a field selection", "use -> and ->> for JSON");
    value = typing_.Convert(node, value, Type::kJson, "a subscript");
    ExpressionPtr index = typing_.Resolve(node, BindExpression(step["uidx"], place));
    // A path element selects a field of an object, or a position of an array.
    value =
        typing_.Call(node, "jsonb_extract_path", {value, typing_.Cast(node, index, Type::kText)});
  }
  return value;
}

}  // namespace kvd::sql
