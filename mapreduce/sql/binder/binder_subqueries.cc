// Subqueries in expressions. Each becomes a join that adds columns to the enclosing query's rows,
// and its correlated conditions become the conditions of that join.
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {

RelationPtr Binder::Attach(RelationPtr left, PendingJoins joins) {
  for (Joined& join : joins) {
    join.left = std::move(left);
    left = MakeRelation(std::move(join));
  }
  return left;
}

ExpressionPtr Binder::BindSubquery(const Syntax& node, const Place& place) {
  if (place.joins == nullptr)
    return diagnostics_.Refuse(node, absl::StrCat("a subquery in ", place.clause));
  if (options_.continuous) return diagnostics_.Refuse(node, "this subquery in a materialized view");
  const std::string& type = node["subLinkType"].text;
  if (type == "ARRAY_SUBLINK") return diagnostics_.Refuse(node, "ARRAY");
  if (node["testexpr"].kind == "RowExpr") return diagnostics_.RefuseNode(node["testexpr"]);
  Use use = type == "EXISTS_SUBLINK" ? Use::kExists
            : type == "EXPR_SUBLINK" ? Use::kScalar
                                     : Use::kAny;
  Selected rows = BindSelect(node["subselect"], &place, use);
  if (use == Use::kExists) return AddMark(rows, nullptr, place);
  if (rows.values.size() != 1)
    return diagnostics_.Fail(node, "the subquery must return one column");
  if (use == Use::kAny) return BindAny(node, rows, place);
  place.joins->push_back({JoinKind::kSingle, nullptr, rows.relation, rows.correlations});
  return rows.values[0];
}

// Whether any of the rows meets the condition, which may be null.
ExpressionPtr Binder::AddMark(const Selected& rows, ExpressionPtr condition, const Place& place) {
  Joined join{JoinKind::kMark, nullptr, rows.relation, rows.correlations,
              catalog_.Add(absl::StrCat("match", relations_), Type::kBoolean)};
  if (condition != nullptr) join.conditions.push_back(std::move(condition));
  place.joins->push_back(join);
  return catalog_.Reference(join.mark);
}

// TRUE if a comparison is true, else NULL if one is NULL, else FALSE. The planner drops the join
// that detects NULL if the result is only a filter.
ExpressionPtr Binder::BindAny(const Syntax& node, const Selected& rows, const Place& place) {
  std::string name = node["operName"] ? node["operName"].Strings().back() : "=";
  uint32_t outcomes = OutcomesOf(name);
  if (outcomes == 0)
    return diagnostics_.Refuse(node, absl::StrCat("operator ", name, " with ANY or ALL"));
  bool all = node["subLinkType"].text == "ALL_SUBLINK";
  if (all) outcomes ^= kLess | kEqual | kGreater;
  Place own = place;
  own.correlates = false;
  ExpressionPtr operand = BindExpression(node["testexpr"], own), value = rows.values[0];
  ExpressionPtr found = AddMark(rows, typing_.Compare(node, outcomes, operand, value), place);
  auto either = [](Expressions operands) {
    return MakeOperation(Expression::Kind::kOr, std::move(operands));
  };
  ExpressionPtr lacks_operand = MakeIsNull(typing_.Resolve(node, operand)), unknown;
  if (rows.correlations.empty()) {
    // NULL without rows; else whether a value is NULL.
    Aggregates aggregates(&typing_, &catalog_, &diagnostics_);
    ExpressionPtr has_null = aggregates.Add(node, {"bool_or", {MakeIsNull(value)}});
    Expressions no_keys;
    place.joins->push_back({JoinKind::kSingle, nullptr, aggregates.Group(rows.relation, &no_keys)});
    unknown = AllOf({MakeNot(MakeIsNull(has_null)), either({has_null, lacks_operand})});
  } else {
    unknown = AddMark(rows, either({lacks_operand, MakeIsNull(value)}), place);
  }
  ExpressionPtr any = typing_.Operation(
      node, Expression::Kind::kOr, {found, AllOf({MakeConstant(Type::kBoolean, {}), unknown})});
  return all ? MakeNot(any) : any;
}

// Completes a correlated subquery. The columns of its correlations must remain available.
Binder::Selected Binder::Decorrelate(const Syntax& select, Aggregates& aggregates, Clauses clauses,
                                     Use use) {
  Selected& selected = clauses.selected;
  const Ordering& ordering = clauses.ordering;
  if (ordering.offset != 0 || ordering.limit < (use == Use::kExists ? 1 : kNoLimit))
    diagnostics_.Refuse(select[select["limitCount"] ? "limitCount" : "limitOffset"],
                        "LIMIT or OFFSET in a correlated subquery");
  if (!clauses.keys.empty() || clauses.having != nullptr)
    diagnostics_.Refuse(select, "GROUP BY or HAVING in a correlated subquery");
  if (use == Use::kScalar && select["distinctClause"])
    diagnostics_.Refuse(select, "DISTINCT in a correlated scalar subquery");
  if (aggregates.empty()) {
    selected.relation = Attach(selected.relation, std::move(clauses.output_joins));
    ComputeColumns(&selected);
    return std::move(selected);
  }
  if (use != Use::kScalar || !clauses.output_joins.empty())
    diagnostics_.Refuse(select, "an aggregate in this correlated subquery");
  // The aggregates are computed for all values that the enclosing query can look up.
  const ColumnSet inner = selected.relation->columns;
  Expressions keys, sought;
  for (const ExpressionPtr& condition : selected.correlations) {
    const Expressions& sides = condition->arguments;
    bool equality = condition->kind == Expression::Kind::kCompare && condition->number == kEqual;
    size_t own = equality && ReadsOnly(*sides[1], inner) ? 1 : 0;
    if (!equality || !ReadsOnly(*sides[own], inner) || ReadsAny(*sides[1 - own], inner)) {
      diagnostics_.Refuse(select["whereClause"],
                          "a correlated aggregate with a condition other than =");
      return {};
    }
    keys.push_back(sides[own]);
    sought.push_back(sides[1 - own]);
  }
  selected.relation = aggregates.Group(selected.relation, &keys);
  for (size_t i = 0; i < keys.size(); ++i)
    selected.correlations[i] = MakeCompare(kEqual, sought[i], keys[i]);
  for (ExpressionPtr& value : selected.values) {
    if (ReadsAny(*value, inner))
      diagnostics_.Fail(select, "the subquery has a column outside an aggregate function");
    value = Replace(value, [&](const ExpressionPtr& part) -> ExpressionPtr {
      if (part->kind != Expression::Kind::kColumn || !aggregates.IsCount(part->number))
        return nullptr;
      return MakeOperation(Expression::Kind::kCoalesce,
                           {part, MakeConstant(Type::kBigint, Value::Integer(0))});
    });
  }
  return std::move(selected);
}

}  // namespace kvd::sql
