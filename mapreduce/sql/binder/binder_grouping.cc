// GROUP BY. For several grouping sets, each row is repeated once for each set, with NULL in the
// keys that the set lacks. The number of the set is a further key.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/column_names.h"
#include "mapreduce/sql/logical/rewrites.h"

namespace kvd::sql {
namespace {

constexpr size_t kGroupingSetsMax = 4'096;

// The first reference to a column of this name; else `node`.
const Syntax& FindReference(const Syntax& node, const std::string& name) {
  if (node.kind == "FuncCall" && !node["over"] && IsAggregate(node["funcname"].Strings().back()))
    return node;
  for (const Syntax& child : node.children) {
    const Syntax& found = FindReference(child, name);
    if (found.kind == "ColumnRef" && ImpliedName(found) == name) return found;
  }
  return node;
}

// The union of each set of `a` with each of `b`. It stops once it exceeds the limit.
std::vector<std::set<size_t>> CrossSets(const std::vector<std::set<size_t>>& a,
                                        const std::vector<std::set<size_t>>& b) {
  std::vector<std::set<size_t>> product;
  for (const std::set<size_t>& first : a) {
    for (const std::set<size_t>& second : b) {
      if (product.size() > kGroupingSetsMax) return product;
      product.emplace_back(first).insert(second.begin(), second.end());
    }
  }
  return product;
}

// Whether the set with the number `set`, from 1, has the key.
ExpressionPtr SetHasKey(const ExpressionPtr& set, const std::vector<std::set<size_t>>& sets,
                        size_t key) {
  Expressions list = {set};
  for (size_t i = 0; i < sets.size(); ++i) {
    if (sets[i].contains(key)) list.push_back(MakeBigint(static_cast<int64_t>(i) + 1));
  }
  if (list.size() == sets.size() + 1) return MakeBoolean(true);
  return MakeOperation(Expression::Kind::kInList, std::move(list));
}

// The groups of the empty sets, which exist even without rows.
std::vector<std::string> SeedsOf(const Expressions& keys,
                                 const std::vector<std::set<size_t>>& sets) {
  std::vector<std::string> seeds;
  for (size_t i = 0; i < sets.size(); ++i) {
    if (!sets[i].empty()) continue;
    std::string& seed = seeds.emplace_back();
    for (const ExpressionPtr& key : keys) AppendKey(key->type, {}, {}, &seed);
    AppendKey(Type::kBigint, Value::Integer(static_cast<int64_t>(i) + 1), {}, &seed);
  }
  return seeds;
}

}  // namespace

void Binder::BindGroupBy(const Syntax& select, Place place, Clauses* clauses) {
  place.clause = "GROUP BY";
  place.joins = &clauses->input_joins;
  std::vector<GroupingSet>& sets = clauses->sets = {{}};
  for (const Syntax& item : select["groupClause"].children) {
    sets = CrossSets(sets, BindGroupingSets(item, place, clauses));
    if (sets.size() <= kGroupingSetsMax) continue;
    diagnostics_.Fail(item,
                      absl::StrCat("too many grouping sets: the limit is ", kGroupingSetsMax));
    return;
  }
  if (!select["groupDistinct"]) return;
  std::ranges::sort(sets);
  sets.erase(std::unique(sets.begin(), sets.end()), sets.end());
}

std::vector<Binder::GroupingSet> Binder::BindGroupingSets(const Syntax& item, const Place& place,
                                                          Clauses* clauses) {
  if (item.kind != "GroupingSet") return {BindGroupKeys(item, place, clauses)};
  const std::string& kind = item["kind"].text;
  std::vector<GroupingSet> sets;
  if (kind != "GROUPING_SET_SETS") sets.emplace_back();
  for (const Syntax& member : item["content"].children) {
    if (sets.size() > kGroupingSetsMax) break;
    const std::vector<GroupingSet> own = BindGroupingSets(member, place, clauses);
    std::ranges::copy(kind == "GROUPING_SET_ROLLUP" ? CrossSets({sets.back()}, own)
                      : kind == "GROUPING_SET_CUBE" ? CrossSets(sets, own)
                                                    : own,
                      std::back_inserter(sets));
  }
  return sets;
}

Binder::GroupingSet Binder::BindGroupKeys(const Syntax& item, const Place& place,
                                          Clauses* clauses) {
  if (item.kind == "RowExpr") {
    GroupingSet set;
    for (const Syntax& field : item["args"].children)
      set.merge(BindGroupKeys(field, place, clauses));
    return set;
  }
  const bool is_input =
      IsBareName(item) && place.scope->Find(item, "", ImpliedName(item), diagnostics_);
  ExpressionPtr key = is_input ? nullptr : FindTarget(item, clauses->selected, "GROUP BY");
  if (key != nullptr) {
    ColumnSet visible;
    for (const Place* level = &place; level != nullptr; level = level->outer)
      visible.merge(level->scope->Columns());
    if (!ReadsOnly(*key, visible))
      diagnostics_.Fail(item, "GROUP BY cannot refer to a result with an aggregate or a subquery");
  } else {
    key = typing_.Resolve(item, BindExpression(item, place));
  }
  Expressions& keys = clauses->keys;
  // ApplyGrouping recognises a constant by its identity.
  const bool is_constant = key->kind == Expression::Kind::kConstant;
  const size_t index =
      is_constant ? std::ranges::find(keys, key) - keys.begin() : IndexOfSame(keys, *key);
  if (index == keys.size()) keys.push_back(std::move(key));
  return {index};
}

Expressions Binder::GroupBySets(Clauses* clauses) {
  RelationPtr& relation = clauses->selected.relation;
  const std::vector<GroupingSet>& sets = clauses->sets;
  Expressions grouped = clauses->keys;
  std::vector<std::string> seeds;
  if (sets.size() > 1) {
    const ExpressionPtr set = catalog_.Reference(catalog_.Add("grouping set", Type::kBigint));
    relation = RepeatRows(relation, MakeBigint(std::ssize(sets)), set->number);
    seeds = SeedsOf(grouped, sets);
    for (size_t i = 0; i < grouped.size(); ++i) {
      ExpressionPtr present = SetHasKey(set, sets, i);
      if (present->kind == Expression::Kind::kConstant) continue;
      grouped[i] = MakeOperation(Expression::Kind::kCase,
                                 {present, grouped[i], MakeConstant(grouped[i]->type, {})});
    }
    grouped.push_back(set);
  }
  relation = clauses->aggregates.Group(relation, &grouped, std::move(seeds));
  Computation calls{relation};
  for (const auto& [at, arguments, column] : clauses->aggregates.grouping_calls()) {
    ExpressionPtr mask = MakeBigint(0);
    for (const ExpressionPtr& argument : arguments) {
      const size_t key = IndexOfSame(clauses->keys, *argument);
      if (key == clauses->keys.size()) {
        diagnostics_.Fail(*at, "arguments to GROUPING must be grouping expressions");
        return grouped;
      }
      ExpressionPtr bit =
          typing_.Operation(*at, Expression::Kind::kCase,
                            {SetHasKey(grouped.back(), sets, key), MakeBigint(0), MakeBigint(1)});
      mask = typing_.Call(*at, "+", {typing_.Call(*at, "*", {mask, MakeBigint(2)}), bit});
    }
    calls.columns.emplace_back(column, std::move(mask));
  }
  if (!calls.columns.empty()) relation = MakeRelation(std::move(calls));
  return grouped;
}

void Binder::ApplyGrouping(const Syntax& select, Clauses* clauses) {
  const RelationPtr input = clauses->selected.relation;
  const Expressions& grouped = clauses->grouped = GroupBySets(clauses);
  const char* clause = "targetList";
  auto rewrite = [&](ExpressionPtr& expression) {
    auto key = std::ranges::find(clauses->keys, expression);
    const bool is_key = key != clauses->keys.end() && clauses->sets.size() > 1;
    expression = is_key ? grouped[key - clauses->keys.begin()]
                        : Substitute(expression, clauses->keys, grouped);
    ColumnSet read;
    AddColumns(*expression, &read);
    for (uint32_t column : Intersection(read, input->columns)) {
      const std::string& name = catalog_.names[column];
      diagnostics_.Fail(FindReference(select[clause], name),
                        absl::StrCat("column ", Quoted(name), " must appear in the GROUP BY ",
                                     "clause or be used in an aggregate function"));
    }
  };
  std::ranges::for_each(clauses->selected.values, rewrite);
  if (clauses->sets.size() > 1) clauses->selected.literals.clear();
  clauses->windows.VisitExpressions(rewrite);
  if (clauses->expansion) std::ranges::for_each(clauses->expansion->step.arguments, rewrite);
  for (PendingJoin& pending : clauses->output_joins) {
    std::ranges::for_each(pending.join.conditions, rewrite);
    std::ranges::for_each(pending.outer.values, rewrite);
    if (pending.outer.guard != nullptr) rewrite(pending.outer.guard);
  }
  clause = "havingClause";
  if (clauses->having != nullptr) rewrite(clauses->having);
  clause = "sortClause";
  for (SortKey& key : clauses->ordering.keys) rewrite(key.expression);
  clause = "distinctClause";
  std::ranges::for_each(clauses->distinct_on, rewrite);
}

}  // namespace kvd::sql
