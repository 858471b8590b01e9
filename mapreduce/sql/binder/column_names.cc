#include "mapreduce/sql/binder/column_names.h"

#include <array>
#include <utility>

#include "absl/strings/ascii.h"

namespace kvd::sql {

std::string ImpliedName(const Syntax& node, bool nested) {
  static constexpr auto kNames =
      std::to_array<std::pair<std::string_view, std::string_view>>({{"CoalesceExpr", "coalesce"},
                                                                    {"GroupingFunc", "grouping"},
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
  if (node["subLinkType"].text != "EXPR_SUBLINK") return "";
  const Syntax* select = &node["subselect"];
  while ((*select)["larg"]) select = &(*select)["larg"];
  const std::vector<Syntax>& targets = (*select)["targetList"].children;
  if (targets.empty()) return "column1";
  std::string name = targets[0]["name"] ? targets[0]["name"].text : ImpliedName(targets[0]["val"]);
  return name.empty() ? "?column?" : name;
}

bool IsBareName(const Syntax& node) {
  return node.kind == "ColumnRef" && node["fields"].children.size() == 1;
}

}  // namespace kvd::sql
