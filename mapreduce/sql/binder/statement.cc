#include "mapreduce/sql/binder/statement.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/scope.h"

namespace kvd::sql {
namespace {

void CheckCreate(const Syntax& create, Diagnostics& diagnostics) {
  const Syntax& into = create["into"];
  if (create["if_not_exists"]) diagnostics.Refuse(into, "IF NOT EXISTS");
  if (into["skipData"]) diagnostics.Refuse(into, "WITH NO DATA");
  if (into["rel"]["relpersistence"].text != "p") diagnostics.Refuse(into, "TEMPORARY or UNLOGGED");
  if (into["options"] || into["tableSpaceName"] || into["accessMethod"] ||
      into["onCommit"].text != "ONCOMMIT_NOOP")
    diagnostics.Refuse(into, "a storage option of a table");
}

StatementParts SplitDrop(const Syntax& drop, Diagnostics& diagnostics) {
  const std::string& kind = drop["removeType"].text;
  const std::vector<Syntax>& names = drop["objects"].children;
  const bool view = kind == "OBJECT_MATVIEW";
  if (kind == "OBJECT_VIEW") diagnostics.Refuse(drop, "DROP VIEW", "use DROP MATERIALIZED VIEW");
  if (!view && kind != "OBJECT_TABLE") diagnostics.RefuseNode(drop);
  if (names.size() != 1) diagnostics.Refuse(drop, "DROP of several objects", "drop one at a time");
  if (drop["behavior"].text == "DROP_CASCADE")
    diagnostics.Refuse(drop, "CASCADE", "drop the views that read the table first");
  return {.select = &drop[""],
          .target = names.empty() ? &drop[""] : names.data(),
          .view = view,
          .drop = true,
          .if_exists = drop["missing_ok"].present};
}

}  // namespace

StatementParts SplitStatement(const Syntax& statement, Diagnostics& diagnostics) {
  if (statement.kind == "DropStmt") return SplitDrop(statement, diagnostics);
  StatementParts parts{&statement};
  if (statement.kind == "ExplainStmt") {
    for (const Syntax& option : statement["options"].children)
      diagnostics.Refuse(option, "EXPLAIN " + absl::AsciiStrToUpper(option["defname"].text));
    parts = {&statement["query"], true};
  }
  if (const Syntax& create = *parts.select; create.kind == "CreateTableAsStmt") {
    CheckCreate(create, diagnostics);
    parts.select = &create["query"];
    parts.target = &create["into"]["rel"];
    parts.view = create["objtype"].text == "OBJECT_MATVIEW";
    parts.column_names = create["into"]["colNames"].Strings();
  }
  if (parts.select->kind != "SelectStmt") diagnostics.RefuseNode(*parts.select);
  return parts;
}

void NameColumns(const StatementParts& parts, std::vector<std::string>* names,
                 Diagnostics& diagnostics) {
  if (parts.target == nullptr) return;
  if (parts.column_names.size() > names->size()) {
    diagnostics.Fail(*parts.target, absl::StrCat(parts.column_names.size(), " column names are ",
                                                 "specified, but the query has ", names->size()));
    return;
  }
  std::copy(parts.column_names.begin(), parts.column_names.end(), names->begin());
  std::set<std::string> seen;
  for (const std::string& name : *names) {
    if (seen.insert(name).second) continue;
    diagnostics.Fail(
        *parts.target,
        absl::StrCat("column ", Quoted(name), " is specified more than once: rename it with AS"));
  }
}

}  // namespace kvd::sql
