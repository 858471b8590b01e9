// The clauses of a SELECT, other than FROM and GROUP BY.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/column_names.h"
#include "mapreduce/sql/logical/rewrites.h"

namespace kvd::sql {
namespace {

// Empty unless `list` has each of `wanted`.
std::vector<uint32_t> PositionsOfAll(const Expressions& wanted, const Expressions& list) {
  std::vector<uint32_t> positions;
  for (const ExpressionPtr& item : wanted) {
    positions.push_back(static_cast<uint32_t>(IndexOfSame(list, *item)));
    if (positions.back() == list.size()) return {};
  }
  return positions;
}

// Also in a WITH query that is not used, and therefore not bound.
size_t HighestParameter(const Syntax& node) {
  size_t highest = node.kind == "ParamRef" ? static_cast<size_t>(node["number"].number) : 0;
  for (const Syntax& child : node.children) highest = std::max(highest, HighestParameter(child));
  return highest;
}

}  // namespace

LogicalQuery Binder::Bind(const Syntax& select) {
  Selected selected = BindSelect(select, nullptr);
  if (selected.values.empty()) diagnostics_.Fail(select, "the query selects no column");
  if (!selected.relation->free.empty()) diagnostics_.Refuse(select, "this use of a column");
  if (const size_t used = HighestParameter(select); used < query_.parameters.size()) {
    diagnostics_.Fail(select, absl::StrCat(query_.parameters.size(),
                                           " parameters are given, but the query uses ", used));
  }
  LogicalQuery query{
      std::move(catalog_),           selected.relation,  {}, std::move(selected.names),
      std::move(selected.group_key), std::move(starred_)};
  for (const ExpressionPtr& value : selected.values) {
    query.columns.push_back(value->number);
    // A stored result declares its types, so its readers cannot be warned later.
    if (options_.stores_result) typing_.NoteOrdered(*value);
  }
  query.ordered_texts = typing_.ordered_texts();
  return query;
}

bool Binder::CheckClauses(const Syntax& select) {
  // The operands of a set operation have no kind.
  if (select.kind != "SelectStmt" && !select.kind.empty()) diagnostics_.RefuseNode(select);
  if (select["lockingClause"])
    diagnostics_.Refuse(select["lockingClause"], "FOR UPDATE or FOR SHARE");
  if (select["intoClause"]) diagnostics_.Refuse(select["intoClause"], "SELECT INTO");
  if (select["limitOption"].text == "LIMIT_OPTION_WITH_TIES")
    diagnostics_.Refuse(select["limitCount"], "WITH TIES");
  if (select["withClause"]["recursive"].number != 0)
    diagnostics_.Refuse(select["withClause"]["ctes"], "WITH RECURSIVE");
  const std::vector<Syntax>& tables = select["withClause"]["ctes"].children;
  for (const Syntax& table : tables) {
    if (table["ctequery"].kind != "SelectStmt") diagnostics_.RefuseNode(table["ctequery"]);
    const std::string& name = table["ctename"].text;
    if (std::any_of(tables.data(), &table,
                    [&](const Syntax& other) { return other["ctename"].text == name; }))
      diagnostics_.Fail(table, "WITH query name " + Quoted(name) + " is specified more than once");
  }
  return CountRelation(select);
}

Binder::Selected Binder::BindSelect(const Syntax& select, const Place* outer) {
  if (!CheckClauses(select)) return {};
  const size_t outer_tables = common_tables_.size();
  DefineCommonTables(select, outer);
  Selected selected;
  if (select["rarg"] || select["valuesLists"]) {
    selected =
        select["rarg"] ? BindSetOperation(select, outer) : BindValues(select["valuesLists"], outer);
    Scope result;
    for (size_t i = 0; i < selected.values.size(); ++i)
      result.columns.push_back({"", selected.names[i], selected.values[i]});
    Ordering ordering = BindOrdering(select, {&result, outer, "this ORDER BY"}, selected);
    selected = Finish(std::move(selected), std::move(ordering));
  } else {
    selected = BindSimpleSelect(select, outer);
  }
  common_tables_.resize(outer_tables);
  return diagnostics_.failed() ? Selected() : selected;
}

Binder::Selected Binder::BindSimpleSelect(const Syntax& select, const Place* outer) {
  From from = BindFromList(select["fromClause"], outer);
  Clauses clauses{{&typing_, &catalog_, &diagnostics_}, {&typing_, &catalog_, &diagnostics_}};
  clauses.aggregates.KeepOrderOf(from.relation);
  Selected& selected = clauses.selected;
  selected.relation = BindWhere(select["whereClause"], {&from.scope, outer}, from.relation);
  const Place having{
      &from.scope,         outer, "HAVING", &clauses.output_joins, &clauses.aggregates,
      &clauses.input_joins};
  Place place = having;
  place.clause = "SELECT";
  place.windows = &clauses.windows;
  place.named_windows = &select["windowClause"];
  place.expansion = &clauses.expansion;
  BindTargets(select["targetList"], place, &selected);
  BindGroupBy(select, {&from.scope, outer}, &clauses);
  if (select["havingClause"])
    clauses.having = BindCondition(select["havingClause"], having, "HAVING");
  clauses.ordering = BindOrdering(select, place, selected);
  if (select["distinctClause"].Location() >= 0)
    BindDistinctOn(select["distinctClause"], place, &clauses);
  if (diagnostics_.failed()) return {};

  selected.relation = Attach(select, selected.relation, std::move(clauses.input_joins));
  if (!clauses.aggregates.empty() || select["groupClause"] || clauses.having != nullptr)
    ApplyGrouping(select, &clauses);
  if (diagnostics_.failed()) return {};
  const Expressions filters = clauses.having ? Conjuncts(clauses.having) : Expressions();
  selected.relation = Attach(select, selected.relation, std::move(clauses.output_joins), filters);
  if (clauses.having != nullptr)
    selected.relation = MakeRelation(Selection{selected.relation, filters});
  selected.relation = clauses.windows.Apply(selected.relation);
  if (clauses.expansion) {
    clauses.expansion->input = selected.relation;
    selected.relation = MakeRelation(*std::move(clauses.expansion));
  }
  if (clauses.sets.size() == 1 && !clauses.expansion && clauses.ordering.keys.empty())
    selected.group_key = PositionsOfAll(clauses.grouped, selected.values);
  if (select["distinctClause"]) ApplyDistinct(select, &clauses);
  return Finish(std::move(selected), std::move(clauses.ordering));
}

Binder::Selected Binder::Finish(Selected selected, Ordering ordering) {
  const Expressions computed = selected.values;
  ComputeColumns(&selected);
  for (SortKey& key : ordering.keys)
    key.expression = Substitute(key.expression, computed, selected.values);
  if (!ordering.keys.empty() || ordering.offset != 0 || ordering.limit != kNoLimit) {
    ordering.input = selected.relation;
    selected.relation = MakeRelation(std::move(ordering));
  }
  return selected;
}

RelationPtr Binder::BindWhere(const Syntax& where, Place place, RelationPtr input) {
  if (!where) return input;
  PendingJoins joins;
  place.clause = "WHERE";
  place.joins = &joins;
  const Expressions conditions = Conjuncts(BindCondition(where, place, "WHERE"));
  return MakeRelation(
      Selection{Attach(where, std::move(input), std::move(joins), conditions), conditions});
}

void Binder::BindTargets(const Syntax& targets, const Place& place, Selected* selected) {
  for (const Syntax& target : targets.children) {
    const Syntax& node = target["val"];
    const std::vector<Syntax>& fields = node["fields"].children;
    if (node.kind == "ColumnRef" && fields.back().kind == "A_Star" && fields.size() <= 2) {
      std::string table = fields[0]["sval"].text;
      if (place.scope->columns.empty() || (!table.empty() && !place.scope->HasTable(table)))
        diagnostics_.Fail(node,
                          table.empty() ? "SELECT * needs FROM" : place.scope->Missing(table, ""));
      for (const ScopeColumn& column : place.scope->Expand(table)) {
        AddColumns(*column.value, &starred_);
        selected->values.push_back(column.value);
        selected->names.push_back(column.name);
      }
    } else {
      const ExpressionPtr bound = BindExpression(node, place);
      ExpressionPtr value = typing_.Resolve(node, bound);
      selected->literals.resize(selected->values.size());
      selected->literals.push_back(bound != value ? bound : nullptr);
      std::string name = target["name"] ? target["name"].text : ImpliedName(node);
      // A column keeps the spelling of its header.
      for (const ScopeColumn& column : place.scope->columns) {
        if (!target["name"] && node.kind == "ColumnRef" && column.value == value &&
            MatchesLoosely(column.name, name))
          name = column.name;
      }
      selected->values.push_back(std::move(value));
      selected->names.push_back(name.empty() ? "?column?" : name);
    }
    if (selected->values.size() <= kResultColumnsMax) continue;
    diagnostics_.Fail(node,
                      absl::StrCat("a SELECT can have at most ", kResultColumnsMax, " columns"));
    return;
  }
}

// The result column that an item names by position or by name. Null if there is none.
ExpressionPtr Binder::FindTarget(const Syntax& item, const Selected& selected, const char* clause) {
  if (item.kind == "A_Const") {
    int64_t position = item["ival"]["ival"].number;
    if (position >= 1 && static_cast<size_t>(position) <= selected.values.size())
      return selected.values[position - 1];
    return diagnostics_.Fail(
        item, item["ival"]
                  ? absl::StrCat(clause, " position ", position, " is not in the select list")
                  : absl::StrCat("non-integer constant in ", clause,
                                 ": write the name of a column in double quotes"));
  }
  if (!IsBareName(item)) return nullptr;
  Scope targets;
  for (size_t i = 0; i < selected.values.size(); ++i) {
    bool repeated =
        std::any_of(targets.columns.begin(), targets.columns.end(), [&](const auto& known) {
          return known.name == selected.names[i] && AreSame(*known.value, *selected.values[i]);
        });
    if (!repeated) targets.columns.push_back({"", selected.names[i], selected.values[i]});
  }
  return targets.Find(item, "", ImpliedName(item), diagnostics_);
}

std::vector<SortKey> Binder::BindOrder(const Syntax& list, const Place& place,
                                       const Selected* targets) {
  std::vector<SortKey> keys;
  for (const Syntax& item : list.children) {
    const Syntax& node = item["node"];
    if (item["useOp"]) diagnostics_.Refuse(item, "ORDER BY ... USING");
    ExpressionPtr key = targets != nullptr ? FindTarget(node, *targets, "ORDER BY") : nullptr;
    if (key == nullptr) key = BindExpression(node, place);
    bool descending = item["sortby_dir"].text == "SORTBY_DESC";
    const std::string& nulls = item["sortby_nulls"].text;
    bool nulls_first =
        nulls == "SORTBY_NULLS_FIRST" || (descending && nulls != "SORTBY_NULLS_LAST");
    keys.push_back({typing_.Sortable(node, key), {descending, nulls_first}});
  }
  return keys;
}

Ordering Binder::BindOrdering(const Syntax& select, const Place& place, const Selected& targets) {
  return {nullptr, BindOrder(select["sortClause"], place, &targets),
          BindCount(select["limitOffset"], "OFFSET", 0),
          BindCount(select["limitCount"], "LIMIT", kNoLimit)};
}

uint64_t Binder::BindCount(const Syntax& count, const char* clause, uint64_t absent) {
  if (!count) return absent;
  Scope none;
  ExpressionPtr value = BindExpression(count, {.scope = &none, .clause = clause});
  if (value->type == Type::kNumeric) value = typing_.Cast(count, value, Type::kBigint);
  value = typing_.Convert(count, value, Type::kBigint, clause);
  if (value->kind != Expression::Kind::kConstant || value->value.integer < 0)
    diagnostics_.Fail(count, absl::StrCat(clause, " must be a constant that is not negative"));
  return value->value.is_null() ? absent : static_cast<uint64_t>(value->value.integer);
}

void Binder::BindDistinctOn(const Syntax& list, const Place& place, Clauses* clauses) {
  for (const Syntax& item : list.children) {
    ExpressionPtr key = FindTarget(item, clauses->selected, "DISTINCT ON");
    clauses->distinct_on.push_back(
        key != nullptr ? key : typing_.Resolve(item, BindExpression(item, place)));
  }
  Expressions unsorted = clauses->distinct_on;
  for (const SortKey& key : clauses->ordering.keys) {
    if (!unsorted.empty() &&
        IndexOfSame(clauses->distinct_on, *key.expression) == clauses->distinct_on.size())
      diagnostics_.Fail(list,
                        "SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
    std::erase_if(unsorted,
                  [&](const ExpressionPtr& item) { return AreSame(*item, *key.expression); });
  }
}

void Binder::ApplyDistinct(const Syntax& select, Clauses* clauses) {
  Selected& selected = clauses->selected;
  if (!clauses->distinct_on.empty()) {
    selected.relation = LimitPartitions({selected.relation, clauses->ordering.keys, 0, 1},
                                        clauses->distinct_on, &catalog_);
    return;
  }
  const Expressions before = selected.values;
  const RelationPtr input = selected.relation;
  selected.relation =
      Aggregates(&typing_, &catalog_, &diagnostics_).Group(selected.relation, &selected.values);
  for (SortKey& key : clauses->ordering.keys) {
    key.expression = Substitute(key.expression, before, selected.values);
    if (!ReadsAny(*key.expression, input->columns)) continue;
    diagnostics_.Fail(select["sortClause"],
                      "for SELECT DISTINCT, ORDER BY expressions must appear in the select list");
  }
}

void Binder::ComputeColumns(Selected* selected) {
  Computation computation{selected->relation};
  ColumnSet taken;
  for (size_t i = 0; i < selected->values.size(); ++i) {
    ExpressionPtr& value = selected->values[i];
    // A repeated column gets its own number, because a grouping set may have only one of the two.
    if (value->kind == Expression::Kind::kColumn &&
        selected->relation->columns.contains(value->number) && taken.insert(value->number).second)
      continue;
    uint32_t column = catalog_.Add(selected->names[i], value->type);
    typing_.InheritUntyped(column, *value);
    computation.columns.emplace_back(column, std::exchange(value, catalog_.Reference(column)));
  }
  if (!computation.columns.empty()) selected->relation = MakeRelation(std::move(computation));
}

}  // namespace kvd::sql
