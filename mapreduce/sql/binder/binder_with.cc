// WITH queries, and the choice between computing them once and at each use.
#include <algorithm>
#include <utility>

#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/tables.h"
#include "mapreduce/sql/logical/implied_order.h"

namespace kvd::sql {
namespace {

// An upper bound: a nested WITH may define the name again.
int CountUses(const Syntax& node, const std::string& name) {
  int uses = node.kind == "RangeVar" && !node["schemaname"] && node["relname"].text == name ? 1 : 0;
  for (const Syntax& child : node.children) uses += CountUses(child, name);
  return uses;
}

// Reading such rows again costs no more than reading a stored copy, and the conditions of each use
// can narrow the scan.
bool IsCheapToRepeat(const Relation& relation) {
  if (const auto* selection = std::get_if<Selection>(&relation.op))
    return IsCheapToRepeat(*selection->input);
  if (const auto* computation = std::get_if<Computation>(&relation.op))
    return IsCheapToRepeat(*computation->input);
  return std::holds_alternative<TableScan>(relation.op) ||
         std::holds_alternative<SingleRow>(relation.op) ||
         std::holds_alternative<ConstantRows>(relation.op) ||
         std::holds_alternative<SharedRows>(relation.op);
}

}  // namespace

void Binder::DefineCommonTables(const Syntax& select, const Place* outer) {
  for (const Syntax& table : select["withClause"]["ctes"].children) {
    const std::string& name = table["ctename"].text;
    common_tables_.push_back(
        {&table, common_tables_.size(), outer, CountUses(select, name) - CountUses(table, name)});
  }
}

Binder::From Binder::BindName(const Syntax& name) {
  auto found = std::find_if(common_tables_.rbegin(), common_tables_.rend(), [&](const auto& table) {
    return !name["schemaname"] && (*table.definition)["ctename"].text == name["relname"].text;
  });
  if (found == common_tables_.rend())
    return BindTable(name, PrefixOfName(name, diagnostics_), /*pairs=*/false);
  // Binding the table changes the list.
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization)
  const CommonTable table = *found;
  From from = BindCommonTable(table);
  Rename(*table.definition, name["relname"].text, (*table.definition)["aliascolnames"],
         &from.scope);
  return from;
}

Binder::From Binder::BindCommonTable(const CommonTable& table) {
  const Syntax& definition = *table.definition;
  if (!table.shared->scope.columns.empty())
    return CountRelation(definition) ? UseShared(*table.shared) : From();
  std::vector<CommonTable> all = common_tables_;
  common_tables_.resize(table.visible);
  From from = BindDerived(definition["ctequery"], table.outer);
  common_tables_ = std::move(all);
  const std::string& wish = definition["ctematerialized"].text;
  const bool wanted = wish == "CTEMaterializeAlways" ||
                      (wish != "CTEMaterializeNever" && !IsCheapToRepeat(*from.relation));
  if (!options_.shares || table.uses < 2 || !wanted || !from.relation->free.empty()) return from;
  *table.shared = std::move(from);
  return UseShared(*table.shared);
}

Binder::From Binder::UseShared(const From& shared) {
  From from;
  SharedRows use{shared.relation};
  for (const ScopeColumn& column : shared.scope.columns) {
    use.sources.push_back(column.value->number);
    use.columns.push_back(catalog_.Add(column.name, column.value->type));
    typing_.InheritUntyped(use.columns.back(), *column.value);
    from.scope.columns.push_back({"", column.name, catalog_.Reference(use.columns.back())});
  }
  use.order = ImpliedOrder(*shared.relation, catalog_);
  ColumnSet read;
  for (const SortKey& key : use.order) AddColumns(*key.expression, &read);
  for (uint32_t column : read) {
    if (std::ranges::count(use.sources, column) != 0) continue;
    use.sources.push_back(column);
    use.columns.push_back(catalog_.Add(catalog_.names[column], catalog_.types[column]));
  }
  for (SortKey& key : use.order)
    key.expression = ReplaceColumns(key.expression, use.sources, catalog_.References(use.columns));
  from.relation = MakeRelation(std::move(use));
  return from;
}

}  // namespace kvd::sql
