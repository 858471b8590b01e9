// The joins of FROM.
#include <algorithm>
#include <utility>

#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {
namespace {

JoinKind KindOfJoin(const std::string& type) {
  if (type == "JOIN_INNER") return JoinKind::kInner;
  return type == "JOIN_FULL" ? JoinKind::kFull : JoinKind::kLeft;
}

}  // namespace

// The cross product.
Binder::From Binder::Combine(From left, const Syntax& item, const Place* outer) {
  From right = BindRightSide(left, item, outer);
  left.scope.Append(item, right.scope, diagnostics_);
  left.relation = JoinLaterally(item, {JoinKind::kInner, left.relation, right.relation});
  return left;
}

Binder::From Binder::BindRightSide(const From& left, const Syntax& item, const Place* outer) {
  const Place lateral{&left.scope, outer, "FROM"};
  return BindFromItem(item, item["lateral"] || item.kind == "RangeFunction" ? &lateral : outer);
}

// The right side may read the columns of the left one.
RelationPtr Binder::JoinLaterally(const Syntax& at, Joined join) {
  const RelationPtr left = join.left;
  const bool lateral = !Intersection(join.right->free, left->columns).empty();
  const auto* function = std::get_if<Unnesting>(&join.right->op);
  if (join.kind == JoinKind::kInner && function != nullptr && at.kind == "RangeFunction" &&
      (lateral || function->step.kind != ExpandStep::Kind::kSeries)) {
    Unnesting expansion = *function;
    expansion.input = left;
    return MakeRelation(Selection{MakeRelation(std::move(expansion)), join.conditions});
  }
  if (!lateral) return MakeRelation(std::move(join));
  if (options_.continuous) diagnostics_.Refuse(at, "this LATERAL item in a materialized view");
  return Attach(at, left, {Decorrelate(std::move(join), left->columns)});
}

// Returns the conditions. The merged columns come first, and have the values of the outer side.
Expressions Binder::BindUsing(const Syntax& join, From* left, From* right) {
  const Syntax& at = join["rarg"];
  const std::string& type = join["jointype"].text;
  Expressions conditions;
  std::vector<ScopeColumn> merged;
  for (const std::string& name : join["usingClause"].Strings()) {
    Expressions sides;
    for (From* side : {left, right}) {
      ExpressionPtr value = side->scope.Find(at, "", name, diagnostics_);
      if (value == nullptr) value = diagnostics_.Fail(at, side->scope.Missing("", name));
      for (ScopeColumn& column : side->scope.columns) column.merged |= column.value == value;
      sides.push_back(std::move(value));
    }
    sides = typing_.Unify(at, std::move(sides), "JOIN/USING");
    conditions.push_back(typing_.Compare(at, kEqual, sides[0], sides[1]));
    merged.push_back({"", name,
                      type == "JOIN_FULL"
                          ? typing_.Operation(at, Expression::Kind::kCoalesce, sides)
                          : sides[type == "JOIN_RIGHT" ? 1 : 0]});
  }
  left->scope.columns.insert(left->scope.columns.begin(), merged.begin(), merged.end());
  return conditions;
}

Binder::From Binder::BindJoin(const Syntax& join, const Place* outer) {
  const std::string& type = join["jointype"].text;
  const Syntax& item = join["rarg"];
  const bool inner = type == "JOIN_INNER";
  if (join["isNatural"]) diagnostics_.Refuse(item, "NATURAL JOIN", "use USING");
  if (join["alias"] || join["join_using_alias"]) diagnostics_.Refuse(item, "an alias of a join");
  From left = BindFromItem(join["larg"], outer);
  PendingJoins subqueries;
  auto bind_on = [&] {
    if (!join["quals"]) return Expressions();
    Place place{&left.scope, outer, inner ? "ON" : "the condition of an outer join",
                inner ? &subqueries : nullptr};
    return Conjuncts(BindCondition(join["quals"], place, "JOIN/ON"));
  };
  if (inner && !join["usingClause"]) {
    left = Combine(std::move(left), item, outer);
    Expressions conditions = bind_on();
    left.relation =
        MakeRelation(Selection{Attach(item, left.relation, subqueries, conditions), conditions});
    return left;
  }
  From right = BindRightSide(left, item, outer);
  if (type == "JOIN_LEFT" || type == "JOIN_FULL") MarkRows(&right);
  if (type == "JOIN_RIGHT" || type == "JOIN_FULL") MarkRows(&left);
  Joined joined{KindOfJoin(type), left.relation, right.relation, BindUsing(join, &left, &right)};
  left.scope.Append(item, right.scope, diagnostics_);
  if (join["quals"]) joined.conditions = bind_on();
  if ((type == "JOIN_RIGHT" || type == "JOIN_FULL") &&
      !Intersection(right.relation->free, left.relation->columns).empty())
    diagnostics_.Fail(item, "the join must be INNER or LEFT for a LATERAL reference");
  if (diagnostics_.failed()) return left;
  if (type == "JOIN_RIGHT") std::swap(joined.left, joined.right);
  left.relation = JoinLaterally(item, std::move(joined));
  return left;
}

}  // namespace kvd::sql
