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

}  // namespace

StatementParts SplitStatement(const Syntax& statement, Diagnostics& diagnostics) {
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
