// A table's whole row as an argument of the JSON functions, as in to_jsonb(t). The row of a table
// that an outer join has not matched is NULL, so each such table gets a hidden column without a
// name, which is true in its own rows.
#include <algorithm>
#include <set>
#include <utility>

#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {
namespace {

bool IsRowMark(const ScopeColumn& column) { return column.hidden && column.name.empty(); }

}  // namespace

void Binder::MarkRows(From* side) {
  std::set<std::string> unmarked;
  for (const ScopeColumn& column : side->scope.columns) {
    if (IsRowMark(column)) {
      unmarked.erase(column.table);
    } else if (!column.table.empty()) {
      unmarked.insert(column.table);
    }
  }
  const uint32_t mark = catalog_.Add("row", Type::kBoolean);
  side->relation = MakeRelation(Computation{side->relation, {{mark, MakeBoolean(true)}}});
  for (const std::string& table : unmarked)
    side->scope.columns.push_back({table, "", catalog_.Reference(mark), /*hidden=*/true});
}

ExpressionPtr Binder::BindJsonArgument(const Syntax& node, const Place& place) {
  const std::vector<Syntax>& fields = node["fields"].children;
  const bool starred = fields.size() == 2 && fields[1].kind == "A_Star";
  if (node.kind != "ColumnRef" || (fields.size() != 1 && !starred) || fields[0].kind == "A_Star")
    return BindExpression(node, place);
  const std::string& table = fields[0]["sval"].text;
  const Scope* scope = nullptr;
  for (const Place* level = &place; level != nullptr; level = level->outer) {
    // A column takes precedence over a table of its name.
    if (!starred && level->scope->Find(node, "", table, diagnostics_) != nullptr)
      return BindExpression(node, place);
    if (scope == nullptr && level->scope->HasTable(table)) scope = level->scope;
  }
  if (scope == nullptr) return BindExpression(node, place);
  Expressions members;
  for (const ScopeColumn& column : scope->Expand(table)) {
    AddColumns(*column.value, &starred_);
    for (const ExpressionPtr& part :
         {MakeConstant(Type::kText, Value::Bytes(column.name)), column.value})
      members.push_back(typing_.Call(node, "to_jsonb", {part}));
  }
  ExpressionPtr row = typing_.Call(node, "jsonb_build_object", std::move(members));
  auto mark = std::ranges::find_if(scope->columns, [&table](const ScopeColumn& column) {
    return IsRowMark(column) && column.table == table;
  });
  if (mark == scope->columns.end()) return row;
  return typing_.Operation(node, Expression::Kind::kCase,
                           {mark->value, row, MakeConstant(Type::kJson, {})});
}

Expressions Binder::BindArguments(const Syntax& call, const std::string& name, const Place& place) {
  const bool takes_rows =
      name == "to_jsonb" || (name.starts_with("json") &&
                             (name.ends_with("_agg") || name.find("_build_") != std::string::npos));
  Expressions arguments;
  for (const Syntax& item : call["args"].children)
    arguments.push_back(takes_rows ? BindJsonArgument(item, place) : BindExpression(item, place));
  return arguments;
}

}  // namespace kvd::sql
