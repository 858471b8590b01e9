#include "mapreduce/sql/logical/dependent_join.h"

#include <algorithm>
#include <utility>

#include "mapreduce/sql/logical/rewrites.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {
namespace {

// Equal values such as 1.0 and 1.00 can give different results, so the domain has their texts.
ExpressionPtr DomainKeyOf(const ExpressionPtr& value) {
  return IsKeyExact(value->type) ? value : MakeCall(FindCast(value->type, Type::kText), {value});
}

// IS NOT DISTINCT FROM, as equalities that can be the keys of a join.
void RequireSameKeys(const Expressions& a, const Expressions& b, Joined* join) {
  for (size_t i = 0; i < a.size(); ++i) {
    join->conditions.push_back(MakeCompare(kEqual, WithoutNull(a[i]), WithoutNull(b[i])));
    join->conditions.push_back(MakeCompare(kEqual, MakeIsNull(a[i]), MakeIsNull(b[i])));
  }
}

// The cheapest part of `rows` that has all values of the `needed` columns.
RelationPtr SourceOfDomain(const RelationPtr& rows, Expressions filters, const ColumnSet& needed) {
  filters = TakeWithin(&filters, rows->columns);
  auto has_all = [&](const RelationPtr& side) {
    return std::ranges::includes(side->columns, needed);
  };
  if (const auto* join = std::get_if<Joined>(&rows->op)) {
    bool connected = std::ranges::any_of(filters, [&](const ExpressionPtr& filter) {
      return ReadsAny(*filter, join->left->columns) && ReadsAny(*filter, join->right->columns);
    });
    bool crossed = join->kind == JoinKind::kInner && join->conditions.empty() && !connected;
    bool adds_columns = join->kind == JoinKind::kSingle || join->kind == JoinKind::kMark;
    if ((crossed || adds_columns) && has_all(join->left))
      return SourceOfDomain(join->left, std::move(filters), needed);
    if (crossed && has_all(join->right))
      return SourceOfDomain(join->right, std::move(filters), needed);
  }
  return MakeRelation(Selection{rows, std::move(filters)});
}

class DomainPusher {
 public:
  // A relation that is evaluated for each row of the domain, and the columns that name that row.
  struct Keyed {
    RelationPtr relation;
    std::vector<uint32_t> keys;
  };

  // `keys`: of the domain, over `source`.
  DomainPusher(RelationPtr source, Expressions keys, const std::vector<uint32_t>& outer,
               ColumnCatalog* catalog)
      : source_(std::move(source)), keys_(std::move(keys)), outer_(outer), catalog_(*catalog) {}

  Keyed Push(const RelationPtr& relation) {
    constexpr int kStepsMax = 2'000;
    if (++steps_ > kStepsMax)
      status_.Update(absl::InvalidArgumentError("the correlated subqueries are nested too deeply"));
    if (IsCorrelated(relation) && status_.ok())
      return std::visit([this](const auto& op) { return this->Into(op); }, relation->op);
    Keyed domain = Domain();
    if (std::holds_alternative<SingleRow>(relation->op)) return domain;
    return {MakeRelation(Joined{JoinKind::kInner, relation, domain.relation}), domain.keys};
  }

  const absl::Status& status() const { return status_; }

 private:
  bool IsCorrelated(const RelationPtr& relation) const {
    return std::ranges::any_of(outer_,
                               [&](uint32_t column) { return relation->free.contains(column); });
  }

  std::vector<uint32_t> NewKeys() {
    std::vector<uint32_t> columns;
    columns.reserve(keys_.size());
    for (const ExpressionPtr& key : keys_)
      columns.push_back(catalog_.Add(Describe(*key, catalog_.names), key->type));
    return columns;
  }

  Keyed Domain() {
    std::vector<uint32_t> columns = NewKeys();
    return {MakeRelation(Grouping{source_, {keys_}, columns}), columns};
  }

  // Replaces the operator's references to the enclosing query by the domain's values.
  template <class Op>
  Op Resolved(Op op, const std::vector<uint32_t>& keys) const {
    Expressions values = catalog_.References(keys);
    for (size_t i = 0; i < values.size(); ++i) {
      const Type type = catalog_.types[outer_[i]];
      if (!IsKeyExact(type)) values[i] = MakeCall(FindCast(Type::kText, type), {values[i]});
    }
    Relation::Operator any = std::move(op);
    VisitExpressions(any,
                     [&](ExpressionPtr& part) { part = ReplaceColumns(part, outer_, values); });
    return std::get<Op>(std::move(any));
  }

  // Returns the keys of the operator's new input.
  template <class Op>
  std::vector<uint32_t> PushBelow(Op* op) {
    Keyed input = Push(op->input);
    op->input = input.relation;
    *op = Resolved(std::move(*op), input.keys);
    return input.keys;
  }

  template <class Op>
  Keyed Into(const Op& original) {
    if constexpr (requires { original.input; }) {
      Op op = original;
      std::vector<uint32_t> keys = PushBelow(&op);
      if constexpr (std::is_same_v<Op, Windowing>)
        std::ranges::copy(catalog_.References(keys), std::back_inserter(op.partition));
      return {MakeRelation(std::move(op)), keys};
    } else {
      KVD_CHECK(false);  // an operator without inputs is never correlated
      return {};
    }
  }

  Keyed Into(Ordering ordering) {
    if (ordering.offset == 0 && ordering.limit == kNoLimit) return Push(ordering.input);
    std::vector<uint32_t> keys = PushBelow(&ordering);
    return {LimitPartitions(ordering, catalog_.References(keys), &catalog_), keys};
  }

  Keyed Into(Grouping grouping) {
    if (!grouping.seeds.empty()) {
      status_.Update(absl::InvalidArgumentError(
          "ROLLUP, CUBE or an empty grouping set in this correlated subquery is not supported"));
    }
    const bool one_row = grouping.aggregation.keys.empty();
    std::vector<uint32_t> keys = PushBelow(&grouping);
    for (uint32_t& key : keys)
      key = AddGroupKey(catalog_.Reference(key), &grouping, &catalog_)->number;
    if (!one_row) return {MakeRelation(std::move(grouping)), keys};
    // An aggregate of no rows still has a result.
    Computation counts;
    for (uint32_t count : CountsOf(grouping)) {
      const uint32_t nullable = catalog_.Add(catalog_.names[count], Type::kBigint);
      std::ranges::replace(grouping.columns, count, nullable);
      counts.columns.emplace_back(count,
                                  MakeOperation(Expression::Kind::kCoalesce,
                                                {catalog_.Reference(nullable), MakeBigint(0)}));
    }
    Keyed domain = Domain();
    Joined join{JoinKind::kLeft, domain.relation, MakeRelation(std::move(grouping))};
    RequireSameKeys(catalog_.References(domain.keys), catalog_.References(keys), &join);
    counts.input = MakeRelation(std::move(join));
    return {MakeRelation(std::move(counts)), domain.keys};
  }

  Keyed Into(Joined join) {
    const bool full = join.kind == JoinKind::kFull;
    std::vector<std::vector<uint32_t>> keys;
    auto push = [&](RelationPtr* side) {
      Keyed keyed = Push(*side);
      *side = keyed.relation;
      keys.push_back(keyed.keys);
    };
    const bool right_needs = full || IsCorrelated(join.right);
    if (join.kind != JoinKind::kInner || !right_needs || IsCorrelated(join.left)) push(&join.left);
    if (right_needs) push(&join.right);
    join = Resolved(std::move(join), keys[0]);
    if (keys.size() == 2)
      RequireSameKeys(catalog_.References(keys[0]), catalog_.References(keys[1]), &join);
    Keyed joined{MakeRelation(std::move(join)), keys[0]};
    if (!full) return joined;
    Computation either{joined.relation};
    joined.keys = NewKeys();
    for (size_t i = 0; i < joined.keys.size(); ++i) {
      either.columns.emplace_back(joined.keys[i],
                                  MakeOperation(Expression::Kind::kCoalesce,
                                                catalog_.References({keys[0][i], keys[1][i]})));
    }
    return {MakeRelation(std::move(either)), joined.keys};
  }

  Keyed Into(Concatenation concatenation) {
    for (Concatenation::Branch& branch : concatenation.branches) {
      Keyed keyed = Push(branch.input);
      branch.input = keyed.relation;
      std::ranges::copy(keyed.keys, std::back_inserter(branch.columns));
    }
    std::vector<uint32_t> keys = NewKeys();
    std::ranges::copy(keys, std::back_inserter(concatenation.columns));
    return {MakeRelation(std::move(concatenation)), keys};
  }

  const RelationPtr source_;
  const Expressions keys_;
  const std::vector<uint32_t>& outer_;
  ColumnCatalog& catalog_;
  int steps_ = 0;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<Joined> JoinThroughDomain(Joined join, const OuterValues& outer,
                                         const Expressions& filters, ColumnCatalog* catalog) {
  Expressions keys;
  std::ranges::transform(outer.values, std::back_inserter(keys), DomainKeyOf);
  ColumnSet needed;
  AddColumns(keys, &needed);
  if (outer.guard != nullptr) AddColumns(*outer.guard, &needed);
  RelationPtr source = SourceOfDomain(join.left, filters, needed);
  if (outer.guard != nullptr) source = MakeRelation(Selection{source, {outer.guard}});
  DomainPusher pusher(source, keys, outer.columns, catalog);
  DomainPusher::Keyed right = pusher.Push(join.right);
  if (!pusher.status().ok()) return pusher.status();
  join.right = right.relation;
  RequireSameKeys(keys, catalog->References(right.keys), &join);
  return join;
}

}  // namespace kvd::sql
