// The clauses of a SELECT, other than FROM.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {
namespace {

// PostgreSQL's name for a result column without an alias. Empty: there is none. A cast or a CASE
// gives its own name only if it is not `nested` in another one.
std::string ImpliedName(const Syntax& node, bool nested = false) {
  static constexpr auto kNames =
      std::to_array<std::pair<std::string_view, std::string_view>>({{"CoalesceExpr", "coalesce"},
                                                                    {"AEXPR_NULLIF", "nullif"},
                                                                    {"EXISTS_SUBLINK", "exists"},
                                                                    {"IS_GREATEST", "greatest"},
                                                                    {"IS_LEAST", "least"}});
  for (const auto& [kind, name] : kNames) {
    if (kind == node.kind || kind == node["kind"].text || kind == node["subLinkType"].text ||
        kind == node["op"].text)
      return std::string(name);
  }
  if (node.kind == "ColumnRef") return node["fields"].Strings().back();
  if (node.kind == "FuncCall") return node["funcname"].Strings().back();
  if (node.kind == "A_Indirection") return ImpliedName(node["arg"], nested);
  if (node.kind == "SQLValueFunction")
    return absl::AsciiStrToLower(node["op"].text.substr(node["op"].text.find('_') + 1));
  if (node.kind == "TypeCast" || node.kind == "CaseExpr") {
    const Syntax& inner = node[node.kind == "TypeCast" ? "arg" : "defresult"];
    std::string name = ImpliedName(inner, /*nested=*/true);
    if (!name.empty() || nested) return name;
    return node.kind == "CaseExpr" ? "case" : node["typeName"]["names"].Strings().back();
  }
  const std::vector<Syntax>& targets = node["subselect"]["targetList"].children;
  if (node["subLinkType"].text != "EXPR_SUBLINK" || targets.empty()) return "";
  std::string name = targets[0]["name"] ? targets[0]["name"].text : ImpliedName(targets[0]["val"]);
  return name.empty() ? "?column?" : name;
}

bool IsBareName(const Syntax& node) {
  return node.kind == "ColumnRef" && node["fields"].children.size() == 1;
}

// Replaces each of `from` by the expression at its index in `to`.
ExpressionPtr Substitute(const ExpressionPtr& expression, const Expressions& from,
                         const Expressions& to) {
  return Replace(expression, [&](const ExpressionPtr& part) -> ExpressionPtr {
    for (size_t i = 0; i < from.size(); ++i) {
      if (AreSame(*part, *from[i])) return to[i];
    }
    return nullptr;
  });
}

// The first reference to a column of this name; else `node`.
const Syntax& FindReference(const Syntax& node, const std::string& name) {
  if (node.kind == "FuncCall" && IsAggregate(node["funcname"].Strings().back())) return node;
  for (const Syntax& child : node.children) {
    const Syntax& found = FindReference(child, name);
    if (found.kind == "ColumnRef" && ImpliedName(found) == name) return found;
  }
  return node;
}

}  // namespace

LogicalQuery Binder::Bind(const Syntax& select) {
  Selected selected = BindSelect(select, nullptr, Use::kRows);
  if (selected.values.empty()) diagnostics_.Fail(select, "the query selects no column");
  if (parameters_used_ < query_.parameters.size()) {
    diagnostics_.Fail(
        select, absl::StrCat(query_.parameters.size(), " parameters are given, but the query uses ",
                             parameters_used_));
  }
  LogicalQuery query{std::move(catalog_), selected.relation, {}, std::move(selected.names)};
  for (const ExpressionPtr& value : selected.values) query.columns.push_back(value->number);
  return query;
}

bool Binder::CheckClauses(const Syntax& select) {
  if (select.kind != "SelectStmt") diagnostics_.RefuseNode(select);
  const std::string& operation = select["op"].text;
  if (select["rarg"])
    diagnostics_.Refuse(select["rarg"], operation.substr(operation.find('_') + 1));
  for (auto [field, feature] :
       {std::pair("valuesLists", "VALUES"), std::pair("windowClause", "WINDOW"),
        std::pair("lockingClause", "FOR UPDATE or FOR SHARE"),
        std::pair("intoClause", "SELECT INTO")}) {
    if (select[field]) diagnostics_.Refuse(select[field], feature);
  }
  if (select["distinctClause"].Location() >= 0)
    diagnostics_.Refuse(select["distinctClause"], "DISTINCT ON");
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

Binder::Selected Binder::BindSelect(const Syntax& select, const Place* outer, Use use) {
  if (!CheckClauses(select)) return {};
  size_t outer_tables = common_tables_.size();
  for (const Syntax& table : select["withClause"]["ctes"].children)
    common_tables_.push_back({&table, common_tables_.size()});
  From from = BindFromList(select["fromClause"], outer);
  Clauses clauses{.selected = {.relation = from.relation}};
  Selected& selected = clauses.selected;
  BindWhere(select["whereClause"],
            {.scope = &from.scope, .outer = outer, .correlates = use != Use::kRows}, &clauses);
  Aggregates aggregates(&typing_, &catalog_, &diagnostics_);
  Place place{&from.scope,           outer,       "SELECT",
              &clauses.output_joins, &aggregates, &clauses.input_joins};
  BindTargets(select["targetList"], place, &selected);
  BindGroupBy(select["groupClause"], place, &clauses);
  if (select["havingClause"])
    clauses.having = BindCondition(select["havingClause"], place, "HAVING");
  Ordering& ordering = clauses.ordering;
  ordering.keys = BindOrder(select["sortClause"], place, &selected);
  ordering.offset = BindCount(select["limitOffset"], "OFFSET", 0);
  ordering.limit = BindCount(select["limitCount"], "LIMIT", kNoLimit);
  common_tables_.resize(outer_tables);
  if (diagnostics_.failed()) return {};

  selected.relation = Attach(selected.relation, std::move(clauses.input_joins));
  if (!selected.correlations.empty())
    return Decorrelate(select, aggregates, std::move(clauses), use);
  if (!aggregates.empty() || !clauses.keys.empty() || clauses.having != nullptr)
    ApplyGrouping(select, aggregates, &clauses);
  selected.relation = Attach(selected.relation, std::move(clauses.output_joins));
  if (clauses.having != nullptr)
    selected.relation = MakeRelation(Selection{selected.relation, Conjuncts(clauses.having)});
  if (select["distinctClause"]) ApplyDistinct(select, &clauses);
  Expressions computed = selected.values;
  ComputeColumns(&selected);
  for (SortKey& key : ordering.keys)
    key.expression = Substitute(key.expression, computed, selected.values);
  if (!ordering.keys.empty() || ordering.offset != 0 || ordering.limit != kNoLimit) {
    ordering.input = selected.relation;
    selected.relation = MakeRelation(std::move(ordering));
  }
  return std::move(selected);
}

void Binder::BindWhere(const Syntax& where, Place place, Clauses* clauses) {
  if (!where) return;
  PendingJoins joins;
  place.clause = "WHERE";
  place.joins = &joins;
  ExpressionPtr condition = BindCondition(where, place, "WHERE");
  Selection selection{Attach(clauses->selected.relation, std::move(joins))};
  for (ExpressionPtr& conjunct : Conjuncts(condition)) {
    bool own = ReadsOnly(*conjunct, selection.input->columns);
    (own ? selection.conditions : clauses->selected.correlations).push_back(std::move(conjunct));
  }
  clauses->selected.relation = MakeRelation(std::move(selection));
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
        selected->values.push_back(column.value);
        selected->names.push_back(column.name);
      }
    } else {
      ExpressionPtr value = typing_.Resolve(node, BindExpression(node, place));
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

void Binder::BindGroupBy(const Syntax& list, Place place, Clauses* clauses) {
  place.clause = "GROUP BY";
  place.joins = &clauses->input_joins;
  place.aggregates = nullptr;
  for (const Syntax& item : list.children) {
    bool is_input =
        IsBareName(item) && place.scope->Find(item, "", ImpliedName(item), diagnostics_);
    ExpressionPtr key = is_input ? nullptr : FindTarget(item, clauses->selected, "GROUP BY");
    if (key != nullptr && !ReadsOnly(*key, clauses->selected.relation->columns))
      diagnostics_.Fail(item, "GROUP BY cannot refer to a result with an aggregate or a subquery");
    clauses->keys.push_back(key != nullptr ? key
                                           : typing_.Resolve(item, BindExpression(item, place)));
  }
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

void Binder::ApplyGrouping(const Syntax& select, Aggregates& aggregates, Clauses* clauses) {
  RelationPtr input = clauses->selected.relation;
  Expressions grouped = clauses->keys;
  clauses->selected.relation = aggregates.Group(input, &grouped);
  auto rewrite = [&](ExpressionPtr& expression, const char* clause) {
    expression = Substitute(expression, clauses->keys, grouped);
    ColumnSet read;
    AddColumns(*expression, &read);
    for (uint32_t column : read) {
      if (!input->columns.contains(column)) continue;
      const std::string& name = catalog_.names[column];
      diagnostics_.Fail(FindReference(select[clause], name),
                        absl::StrCat("column ", Quoted(name), " must appear in the GROUP BY ",
                                     "clause or be used in an aggregate function"));
    }
  };
  for (ExpressionPtr& value : clauses->selected.values) rewrite(value, "targetList");
  if (clauses->having != nullptr) rewrite(clauses->having, "havingClause");
  for (SortKey& key : clauses->ordering.keys) rewrite(key.expression, "sortClause");
  for (Joined& join : clauses->output_joins) {
    for (ExpressionPtr& condition : join.conditions) rewrite(condition, "targetList");
  }
}

void Binder::ApplyDistinct(const Syntax& select, Clauses* clauses) {
  Selected& selected = clauses->selected;
  Expressions before = selected.values;
  selected.relation =
      Aggregates(&typing_, &catalog_, &diagnostics_).Group(selected.relation, &selected.values);
  for (SortKey& key : clauses->ordering.keys) {
    key.expression = Substitute(key.expression, before, selected.values);
    if (ReadsOnly(*key.expression, selected.relation->columns)) continue;
    diagnostics_.Fail(select["sortClause"],
                      "for SELECT DISTINCT, ORDER BY expressions must appear in the select list");
  }
}

void Binder::ComputeColumns(Selected* selected) {
  Computation computation{selected->relation};
  for (size_t i = 0; i < selected->values.size(); ++i) {
    ExpressionPtr& value = selected->values[i];
    if (value->kind == Expression::Kind::kColumn) continue;
    uint32_t column = catalog_.Add(selected->names[i], value->type);
    computation.columns.emplace_back(column, std::exchange(value, catalog_.Reference(column)));
  }
  if (!computation.columns.empty()) selected->relation = MakeRelation(std::move(computation));
}

}  // namespace kvd::sql
