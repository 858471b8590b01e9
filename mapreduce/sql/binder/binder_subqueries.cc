// Subqueries in expressions. Each becomes a join that adds columns to the enclosing query's rows.
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/set_returning.h"
#include "mapreduce/sql/logical/failures.h"
#include "mapreduce/sql/logical/lift_correlations.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// Removes the operators that do not change whether there is a row.
RelationPtr ForExistence(const RelationPtr& relation) {
  if (const auto* computation = std::get_if<Computation>(&relation->op);
      computation && !computation->key_suffix)
    return ForExistence(computation->input);
  const auto* ordering = std::get_if<Ordering>(&relation->op);
  return ordering != nullptr && ordering->offset == 0 && ordering->limit != 0
             ? ForExistence(ordering->input)
             : relation;
}

// Whether the expression has a window function or a set-returning function.
bool FollowsSubqueries(const Syntax& node) {
  if (node.kind == "FuncCall" &&
      (node["over"] || IsSetReturning(node["funcname"].Strings().back())))
    return true;
  return node.kind != "SelectStmt" && std::ranges::any_of(node.children, FollowsSubqueries);
}

// The operator below the computed columns of a SELECT.
const Relation& BelowResult(const Relation& relation) {
  const auto* computation = std::get_if<Computation>(&relation.op);
  return computation != nullptr ? *computation->input : relation;
}

}  // namespace

ExpressionPtr Binder::GuardFrom(const Syntax& node, ExpressionPtr condition, bool is_true) {
  if (FollowsSubqueries(node)) return nullptr;
  condition =
      MakeOperation(Expression::Kind::kCoalesce, {std::move(condition), MakeBoolean(false)});
  return is_true ? condition : MakeNot(condition);
}

ExpressionPtr Binder::GuardOf(const Place& place) const {
  // A guard may fail for the rows that an earlier one excludes.
  const Expressions usable(place.guards.begin(), std::ranges::find(place.guards, nullptr));
  return usable.empty() || !options_.guards ? nullptr : AllOf(usable);
}

bool Binder::MayLift(const Relation& subquery, const ColumnSet& outer, const ExpressionPtr& guard) {
  const bool fails =
      options_.guards && CanFail(subquery, outer, /*in_conditions=*/guard != nullptr);
  has_guards_ |= fails;
  return options_.lifts && !fails;
}

Binder::PendingJoin Binder::Decorrelate(Joined join, const ColumnSet& outer,
                                        const ExpressionPtr& guard) {
  // A second match is an error, which a row must not cause if the guard excludes it.
  const bool counts_rows = guard != nullptr && join.kind == JoinKind::kSingle;
  has_guards_ |= counts_rows;
  const bool may_lift = MayLift(*join.right, outer, guard);
  if (auto lifted = may_lift ? LiftCorrelations(join.right, outer, &catalog_) : std::nullopt) {
    join.right = lifted->relation;
    join.conditions.insert(join.conditions.begin(), lifted->conditions.begin(),
                           lifted->conditions.end());
    if (counts_rows) join.conditions.push_back(guard);
    return {std::move(join)};
  }
  const ColumnSet read = Intersection(join.right->free, outer);
  const std::vector<uint32_t> columns(read.begin(), read.end());
  return {std::move(join),
          {columns, catalog_.References(columns), may_lift && !counts_rows ? nullptr : guard}};
}

// The subquery runs in any case. The guard covers the expressions over its aggregates, and the
// error of a second row.
Binder::Subquery Binder::GuardUncorrelated(Joined join, Expressions values,
                                           const ExpressionPtr& guard) {
  has_guards_ = true;
  if (std::optional<Lifted> lifted = LiftAggregate(join.right, {}, &values, &catalog_)) {
    join.right = lifted->relation;
  } else if (const auto* top = std::get_if<Ordering>(&join.right->op); !top || top->limit > 1) {
    join.right = MakeRelation(Ordering{.input = join.right, .limit = 2});
    join.conditions = {guard};
  }
  return {{std::move(join)}, std::move(values)};
}

RelationPtr Binder::Attach(const Syntax& at, RelationPtr left, PendingJoins joins,
                           const Expressions& filters) {
  for (PendingJoin& pending : joins) {
    if (diagnostics_.failed()) break;
    pending.join.left = left;
    absl::StatusOr<Joined> join =
        pending.outer.columns.empty()
            ? pending.join
            : JoinThroughDomain(pending.join, pending.outer, filters, &catalog_);
    if (join.ok()) {
      left = MakeRelation(*std::move(join));
    } else {
      diagnostics_.Fail(at, FromAbsl(join.status().message()));
    }
  }
  return left;
}

Binder::Subquery Binder::BindSubselect(const Syntax& node, const Place& place, Use use) {
  if (place.joins == nullptr)
    diagnostics_.Refuse(node, absl::StrCat("a subquery in ", place.clause));
  if (options_.continuous) diagnostics_.Refuse(node, "this subquery in a materialized view");
  Selected rows = BindSelect(node["subselect"], &place);
  if (diagnostics_.failed()) return {};
  Joined join{use == Use::kScalar ? JoinKind::kSingle : JoinKind::kMark, nullptr, rows.relation};
  ColumnSet outer = Intersection(rows.relation->free, place.scope->Columns());
  const ExpressionPtr guard = GuardOf(place);
  // The guard also selects the values of more distant queries for which the subquery runs.
  if (outer.empty() && guard != nullptr &&
      CanFail(*rows.relation, rows.relation->free, /*in_conditions=*/true))
    outer = rows.relation->free;
  if (outer.empty() && guard != nullptr && use == Use::kScalar)
    return GuardUncorrelated(std::move(join), rows.values, guard);
  if (outer.empty()) return {{std::move(join)}, rows.values};
  if (use == Use::kExists) join.right = ForExistence(join.right);
  if (use == Use::kScalar && MayLift(BelowResult(*join.right), outer, guard)) {
    if (std::optional<Lifted> lifted = LiftAggregate(join.right, outer, &rows.values, &catalog_))
      return {{{JoinKind::kSingle, nullptr, lifted->relation, lifted->conditions}}, rows.values};
  }
  return {Decorrelate(std::move(join), outer, guard), rows.values};
}

ExpressionPtr Binder::BindSubquery(const Syntax& node, const Place& place) {
  const std::string& type = node["subLinkType"].text;
  if (type == "ARRAY_SUBLINK") return diagnostics_.Refuse(node, "ARRAY");
  if (type == "EXISTS_SUBLINK")
    return AddMark(BindSubselect(node, place, Use::kExists).rows, {}, place);
  if (type != "EXPR_SUBLINK") return BindAny(node, place);
  const Expressions values = BindScalar(node, place);
  return values.size() == 1 ? values[0]
                            : diagnostics_.Fail(node, "the subquery must return one column");
}

Expressions Binder::BindScalar(const Syntax& node, const Place& place) {
  Subquery subquery = BindSubselect(node, place, Use::kScalar);
  if (place.joins != nullptr && !diagnostics_.failed())
    place.joins->push_back(std::move(subquery.rows));
  return subquery.values;
}

// Whether any of the rows meets the conditions.
ExpressionPtr Binder::AddMark(PendingJoin rows, const Expressions& conditions, const Place& place) {
  if (diagnostics_.failed()) return MakeConstant(Type::kBoolean, {});
  rows.join.mark = catalog_.Add(absl::StrCat("match", relations_), Type::kBoolean);
  rows.join.conditions.insert(rows.join.conditions.end(), conditions.begin(), conditions.end());
  place.joins->push_back(std::move(rows));
  return catalog_.Reference(place.joins->back().join.mark);
}

// TRUE if a comparison is true, else NULL if one is NULL, else FALSE. The planner drops the joins
// that detect NULL if the result is only a filter.
ExpressionPtr Binder::BindAny(const Syntax& node, const Place& place) {
  const std::string name = node["operName"] ? node["operName"].Strings().back() : "=";
  uint32_t outcomes = OutcomesOf(name);
  if (outcomes == 0)
    return diagnostics_.Refuse(node, absl::StrCat("operator ", name, " with ANY or ALL"));
  const bool all = node["subLinkType"].text == "ALL_SUBLINK";
  if (all) outcomes ^= kLess | kEqual | kGreater;
  const Subquery subquery = BindSubselect(node, place, Use::kAny);
  // The join precedes window functions and set-returning functions.
  Place early{place.scope, place.outer,      "the operand of IN, ANY or ALL",
              place.joins, place.aggregates, place.input_joins};
  early.guards = place.guards;
  Expressions operands = BindRow(node["testexpr"], early);
  for (ExpressionPtr& operand : operands) {
    const ExpressionPtr guard = CanFail(*operand) ? GuardOf(place) : nullptr;
    if (guard == nullptr) continue;
    has_guards_ = true;
    operand =
        MakeOperation(Expression::Kind::kCase, {guard, operand, MakeConstant(operand->type, {})});
  }
  if (operands.size() == 1 && subquery.values.size() != 1)
    return diagnostics_.Fail(node, "the subquery must return one column");
  const ExpressionPtr comparison = CompareRows(node, outcomes, operands, subquery.values);
  ExpressionPtr found = AddMark(subquery.rows, Conjuncts(comparison), place);
  if (diagnostics_.failed()) return found;
  const ExpressionPtr unknown = BindAnyUnknown(node, operands, subquery, comparison, place);
  ExpressionPtr any = typing_.Operation(
      node, Expression::Kind::kOr, {found, AllOf({MakeConstant(Type::kBoolean, {}), unknown})});
  return all ? MakeNot(any) : any;
}

// Whether the comparison is NULL for any row of the subquery.
ExpressionPtr Binder::BindAnyUnknown(const Syntax& node, const Expressions& operands,
                                     const Subquery& subquery, const ExpressionPtr& comparison,
                                     const Place& place) {
  auto either = [](Expressions tests) {
    return MakeOperation(Expression::Kind::kOr, std::move(tests));
  };
  const ExpressionPtr lacks_operand = TestNulls(node, Expression::Kind::kOr, operands);
  const ExpressionPtr lacks_value = TestNulls(node, Expression::Kind::kOr, subquery.values);
  const Joined& rows = subquery.rows.join;
  if (operands.size() > 1) {
    // As a filter and as a key, these tests keep the joins from comparing all pairs of rows.
    const ExpressionPtr unknown = MakeIsNull(comparison);
    return either(
        {AddMark(subquery.rows, {lacks_value, unknown}, place),
         AddMark(subquery.rows, {MakeCompare(kEqual, lacks_operand, MakeBoolean(true)), unknown},
                 place)});
  }
  if (!rows.conditions.empty() || !subquery.rows.outer.columns.empty())
    return AddMark(subquery.rows, {either({lacks_operand, lacks_value})}, place);
  // NULL without rows; else whether a value is NULL.
  Aggregates aggregates(&typing_, &catalog_, &diagnostics_);
  const ExpressionPtr has_null = aggregates.Add(node, {"bool_or", {lacks_value}});
  Expressions no_keys;
  place.joins->push_back({{JoinKind::kSingle, nullptr, aggregates.Group(rows.right, &no_keys)}});
  return AllOf({MakeNot(MakeIsNull(has_null)), either({has_null, lacks_operand})});
}

}  // namespace kvd::sql
