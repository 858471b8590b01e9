// The items of FROM.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/set_returning.h"
#include "mapreduce/sql/binder/tables.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

std::string FunctionOfRange(const Syntax& range) {
  std::vector<std::string> names = CallOf(range)["funcname"].Strings();
  return names.empty() ? "" : names.back();
}

std::string AliasOr(const Syntax& item, const std::string& name) {
  return item["alias"] ? item["alias"]["aliasname"].text : name;
}

}  // namespace

bool Binder::CountRelation(const Syntax& at) {
  if (++relations_ > kRelationsMax) {
    diagnostics_.Fail(at, absl::StrCat("the query has more than ", kRelationsMax, " tables and ",
                                       "subqueries, counting a WITH query at each use"));
  }
  return !diagnostics_.failed();
}

Binder::From Binder::BindFromList(const Syntax& list, const Place* outer) {
  From from;
  for (const Syntax& item : list.children) {
    bool first = &item == list.children.data();
    from = first ? BindFromItem(item, outer) : Combine(std::move(from), item, outer);
    if (diagnostics_.failed()) break;
  }
  return from;
}

Binder::From Binder::BindFromItem(const Syntax& item, const Place* outer) {
  if (item.kind == "JoinExpr") return BindJoin(item, outer);
  if (item.kind == "RangeFunction" && IsSetReturning(FunctionOfRange(item)))
    return BindTableFunction(item, outer);
  From from;
  std::string name;
  if (item.kind == "RangeVar") {
    name = item["relname"].text;
    from = BindName(item);
  } else if (item.kind == "RangeSubselect") {
    from = BindDerived(item["subquery"], outer);
  } else if (item.kind != "RangeFunction") {
    diagnostics_.RefuseNode(item);
  } else if (auto call = PrefixOfCall(item, query_, diagnostics_)) {
    name = FunctionOfRange(item);
    if (item["ordinality"]) diagnostics_.Refuse(item, "WITH ORDINALITY for " + name);
    from = BindTable(item, call->prefix, call->pairs);
  } else {
    diagnostics_.Refuse(item, absl::StrCat("function ", FunctionOfRange(item), " in FROM"));
  }
  Rename(item, AliasOr(item, name), item["alias"]["colnames"], &from.scope);
  return from;
}

void Binder::Rename(const Syntax& at, const std::string& table, const Syntax& names, Scope* scope) {
  if (at["is_rowsfrom"] || at["coldeflist"])
    diagnostics_.Refuse(at, "ROWS FROM or a column definition list");
  std::vector<std::string> aliases = names.Strings();
  size_t next = 0;
  for (ScopeColumn& column : scope->columns) {
    column.table = table;
    if (!column.hidden && next < aliases.size()) column.name = aliases[next++];
  }
  if (next == aliases.size()) return;
  diagnostics_.Fail(at, absl::StrCat("table ", Quoted(table), " has ", next, " columns, but ",
                                     aliases.size(), " names are specified"));
}

Binder::From Binder::BindTable(const Syntax& at, const std::string& prefix, bool pairs) {
  if (++tables_ > 1 && options_.continuous)
    diagnostics_.Refuse(at, "a materialized view with more than one table reference",
                        "use CREATE TABLE AS");
  if (auto records = RecordsOfCollection(prefix, parts_); records && !pairs) {
    if (std::ranges::count(parts_, prefix, &TablePart::prefix) != 0) {
      diagnostics_.Fail(at,
                        absl::StrCat("the prefix ", Printable(prefix),
                                     " is both a table and a collection; to read the table, delete "
                                     "the collection's keys .collection, r/ and i/ under it"));
    }
    return BindCollection(at, *records);
  }
  absl::StatusOr<ScanSource> source =
      pairs ? PairsSource() : TableSource(prefix, parts_, options_.allow_missing);
  if (absl::IsNotFound(source.status())) {
    std::string schema = at["schemaname"] ? Quoted(at["schemaname"].text) + "." : "";
    diagnostics_.Fail(
        at, absl::StrCat("table ", schema, Quoted(at["relname"] ? at["relname"].text : prefix),
                         " does not exist: no key begins with ", Printable(prefix), "; ",
                         source.status().message()));
  } else if (!source.ok()) {
    diagnostics_.Fail(at, FromAbsl(source.status().message()));
  }
  if (!CountRelation(at)) return {};
  return BindScan(prefix, *std::move(source));
}

Binder::From Binder::BindCollection(const Syntax& at, const std::string& records) {
  if (!CountRelation(at)) return {};
  ScanSource source = RecordsSource(records, parts_);
  const size_t fields = source.columns.size();
  const bool typed = source.parts[0].format == ScanPart::Format::kJson;
  From from = BindScan(records, std::move(source));
  auto& columns = from.scope.columns;
  ExpressionPtr key = columns[fields].value, text = columns[fields + 1].value;
  // Positions count characters, from 1.
  ExpressionPtr first =
      typing_.Call(at, "length", {MakeConstant(Type::kText, Value::Bytes(records + ' '))});
  uint32_t id = catalog_.Add("id", Type::kText);
  Computation computation{from.relation, {{id, typing_.Call(at, "substr", {key, first})}}, id};
  columns.insert(columns.begin(), {"", "id", catalog_.Reference(id)});
  if (typed) {
    uint32_t value = catalog_.Add("value", Type::kJson);
    computation.columns.emplace_back(value, typing_.Cast(at, text, Type::kJson));
    columns.push_back({"", "value", catalog_.Reference(value), /*hidden=*/true});
  }
  from.relation = MakeRelation(std::move(computation));
  return from;
}

Binder::From Binder::BindScan(const std::string& prefix, ScanSource source) {
  size_t visible = source.columns.size();
  source.columns.push_back({"_key", Type::kText, ScanColumn::Origin::kKey});
  source.columns.push_back({"_value", Type::kText, ScanColumn::Origin::kValue});
  From from;
  auto first = static_cast<uint32_t>(catalog_.types.size());
  for (const ScanColumn& column : source.columns) {
    bool hidden = from.scope.columns.size() >= visible;
    from.scope.columns.push_back(
        {"", column.name, catalog_.Reference(catalog_.Add(column.name, column.type)), hidden});
    const uint32_t number = from.scope.columns.back().value->number;
    if (column.untyped) typing_.MarkUntyped(number, column.name);
    if (column.inferred_text && column.type == Type::kText) typing_.MarkInferredText(number);
  }
  for (size_t i = 0; i < visible; ++i) {
    const std::string& name = source.columns[i].csv_name;
    if (!name.empty())
      from.scope.columns.push_back({"", name, from.scope.columns[i].value, /*hidden=*/true});
  }
  from.relation = MakeRelation(TableScan{prefix, std::move(source), first});
  return from;
}

Binder::From Binder::BindDerived(const Syntax& select, const Place* outer) {
  Selected selected = BindSelect(select, outer);
  From from{selected.relation};
  // Each column gets its own reference, by which BindTargets finds its name.
  for (size_t i = 0; i < selected.values.size(); ++i)
    from.scope.columns.push_back(
        {"", selected.names[i], catalog_.Reference(selected.values[i]->number)});
  return from;
}

Binder::From Binder::BindTableFunction(const Syntax& range, const Place* outer) {
  const Syntax& call = CallOf(range);
  const std::string function = FunctionOfRange(range), table = AliasOr(range, function);
  const Scope none;
  const Place place =
      outer != nullptr ? Place{outer->scope, outer->outer, "FROM"} : Place{&none, nullptr, "FROM"};
  SetReturningCall bound =
      BindSetReturningCall(call, function, BindList(call["args"], place), typing_, diagnostics_);
  if (!CountRelation(call)) return {};
  const bool is_scalar = bound.columns.size() == 1;
  if (range["ordinality"]) bound.columns.emplace_back("ordinality", Type::kBigint);
  From from;
  Unnesting unnesting{from.relation, std::move(bound.step)};
  for (const auto& [name, type] : bound.columns) {
    unnesting.columns.push_back(
        catalog_.Add(is_scalar && unnesting.columns.empty() ? table : name, type));
    from.scope.columns.push_back(
        {"", name.empty() ? table : name, catalog_.Reference(unnesting.columns.back())});
  }
  if (!range["ordinality"]) unnesting.columns.push_back(catalog_.Add("ordinality", Type::kBigint));
  // The table's name also stands for its only column.
  if (is_scalar)
    from.scope.columns.push_back({"", table, from.scope.columns[0].value, /*hidden=*/true});
  Rename(range, table, range["alias"]["colnames"], &from.scope);
  from.relation = MakeRelation(std::move(unnesting));
  return from;
}

}  // namespace kvd::sql
