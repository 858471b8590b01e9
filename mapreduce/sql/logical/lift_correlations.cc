#include "mapreduce/sql/logical/lift_correlations.h"

#include <algorithm>
#include <utility>

#include "mapreduce/sql/logical/rewrites.h"

namespace kvd::sql {
namespace {

class CorrelationLifter {
 public:
  CorrelationLifter(const ColumnSet& outer, ColumnCatalog* catalog)
      : outer_(outer), catalog_(catalog) {}

  std::optional<Lifted> Lift(const RelationPtr& relation) {
    if (!HasOuter(relation->free)) return Lifted{relation};
    // Subqueries that share a subtree would otherwise take exponential time.
    constexpr int kStepsMax = 10'000;
    if (++steps_ > kStepsMax) return std::nullopt;
    return std::visit([this](const auto& op) { return this->Through(op); }, relation->op);
  }

  // Computes the groups for all values that the enclosing query can look up.
  std::optional<Lifted> GroupByCorrelations(Grouping grouping) {
    if (HasOuter(ColumnsReadBy(grouping)) || !grouping.seeds.empty()) return std::nullopt;
    std::optional<Lifted> lifted = Lift(grouping.input);
    if (!lifted) return lifted;
    grouping.input = lifted->relation;
    const ColumnSet& inner = grouping.input->columns;
    for (ExpressionPtr& condition : lifted->conditions) {
      const Expressions sides = condition->arguments;
      if (condition->kind != Expression::Kind::kCompare || condition->number != kEqual)
        return std::nullopt;
      size_t own = ReadsOnly(*sides[1], inner) ? 1 : 0;
      if (!ReadsOnly(*sides[own], inner) || ReadsAny(*sides[1 - own], inner)) return std::nullopt;
      condition = MakeCompare(kEqual, sides[1 - own], AddGroupKey(sides[own], &grouping, catalog_));
    }
    lifted->relation = MakeRelation(std::move(grouping));
    return lifted;
  }

 private:
  bool HasOuter(const ColumnSet& columns) const { return !Intersection(columns, outer_).empty(); }

  void MoveCorrelations(Expressions* conditions, Lifted* lifted) const {
    std::erase_if(*conditions, [&](const ExpressionPtr& condition) {
      if (!ReadsAny(*condition, outer_)) return false;
      lifted->conditions.push_back(condition);
      return true;
    });
  }

  template <class Op>
  std::optional<Lifted> Through(Op op) {
    if constexpr (std::is_same_v<Op, Selection> || std::is_same_v<Op, Computation> ||
                  std::is_same_v<Op, Unnesting>) {
      std::optional<Lifted> lifted = Lift(op.input);
      if (!lifted) return lifted;
      if constexpr (std::is_same_v<Op, Selection>) MoveCorrelations(&op.conditions, &*lifted);
      if (HasOuter(ColumnsReadBy(op))) return std::nullopt;
      op.input = lifted->relation;
      lifted->relation = MakeRelation(std::move(op));
      return lifted;
    }
    return std::nullopt;
  }

  std::optional<Lifted> Through(const Ordering& ordering) {
    if (ordering.offset != 0 || ordering.limit != kNoLimit) return std::nullopt;
    return Lift(ordering.input);
  }

  std::optional<Lifted> Through(const Grouping& grouping) {
    return grouping.aggregation.keys.empty() ? std::nullopt : GroupByCorrelations(grouping);
  }

  std::optional<Lifted> Through(Joined join) {
    if (join.kind == JoinKind::kFull) return std::nullopt;
    if (join.kind != JoinKind::kInner &&
        (HasOuter(join.right->free) || HasOuter(ColumnsReadBy(join))))
      return std::nullopt;
    std::optional<Lifted> left = Lift(join.left), right = Lift(join.right);
    if (!left || !right) return std::nullopt;
    join.left = left->relation;
    join.right = right->relation;
    std::ranges::move(right->conditions, std::back_inserter(left->conditions));
    MoveCorrelations(&join.conditions, &*left);
    left->relation = MakeRelation(std::move(join));
    return left;
  }

  const ColumnSet& outer_;
  ColumnCatalog* const catalog_;
  int steps_ = 0;
};

}  // namespace

std::optional<Lifted> LiftCorrelations(const RelationPtr& relation, const ColumnSet& outer,
                                       ColumnCatalog* catalog) {
  return CorrelationLifter(outer, catalog).Lift(relation);
}

std::optional<Lifted> LiftAggregate(const RelationPtr& relation, const ColumnSet& outer,
                                    Expressions* values, ColumnCatalog* catalog) {
  const auto* computation = std::get_if<Computation>(&relation->op);
  const auto* grouping = std::get_if<Grouping>(&(computation ? computation->input : relation)->op);
  if (grouping == nullptr || !grouping->aggregation.keys.empty()) return std::nullopt;
  std::optional<Lifted> lifted = CorrelationLifter(outer, catalog).GroupByCorrelations(*grouping);
  if (!lifted) return lifted;
  const std::vector<uint32_t> counts = CountsOf(*grouping);
  Expressions zeroed = catalog->References(counts);
  for (ExpressionPtr& count : zeroed)
    count = MakeOperation(Expression::Kind::kCoalesce, {count, MakeBigint(0)});
  for (ExpressionPtr& value : *values) {
    if (computation != nullptr) {
      for (const auto& [column, expression] : computation->columns)
        value = ReplaceColumns(value, {column}, {expression});
    }
    value = ReplaceColumns(value, counts, zeroed);
  }
  return lifted;
}

}  // namespace kvd::sql
