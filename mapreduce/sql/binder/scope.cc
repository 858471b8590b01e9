#include "mapreduce/sql/binder/scope.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {
namespace {

bool IsVisible(const ScopeColumn& column, const std::string& table) {
  return table.empty() ? !column.merged : column.table == table;
}

// Higher is better; 0: the names differ. The parser folds only ASCII letters, so a capital among
// them shows that the name was quoted.
int RankOfMatch(const std::string& column, const std::string& name) {
  if (column == name) return 3;
  if (MatchesLoosely(column, name)) return 2;
  return std::ranges::none_of(name, absl::ascii_isupper) && EqualsInAnyCase(column, name) ? 1 : 0;
}

}  // namespace

bool MatchesLoosely(const std::string& column, const std::string& name) {
  std::string compared = name.size() > kSqlNameBytesMax ? column.substr(0, name.size()) : column;
  return compared == name || absl::AsciiStrToLower(compared) == name;
}

std::string Quoted(std::string_view name) {
  return absl::StrCat("\"", absl::StrReplaceAll(ToAbsl(name), {{"\"", "\"\""}}), "\"");
}

ExpressionPtr Scope::Find(const Syntax& at, const std::string& table, const std::string& name,
                          Diagnostics& diagnostics) const {
  // A real column takes precedence over a hidden one, and an exact name over a similar one.
  int best = 0;
  std::vector<const ScopeColumn*> found;
  for (const ScopeColumn& column : columns) {
    if (!IsVisible(column, table)) continue;
    int rank = RankOfMatch(column.name, name);
    if (rank == 0) continue;
    rank += column.hidden ? 0 : 3;
    if (rank > best) found.clear();
    if (rank >= best) found.push_back(&column);
    best = std::max(best, rank);
  }
  if (found.empty()) return nullptr;
  // Between two tables, the case of a header must not decide silently.
  auto rival = std::find_if(columns.begin(), columns.end(), [&](const ScopeColumn& column) {
    return IsVisible(column, table) && !column.hidden && column.table != found[0]->table &&
           MatchesLoosely(column.name, name);
  });
  if (found.size() == 1 && (rival == columns.end() || found[0]->hidden)) return found[0]->value;
  return diagnostics.Fail(at, absl::StrCat("column reference ", Quoted(name), " is ambiguous"));
}

ColumnSet Scope::Columns() const {
  ColumnSet read;
  for (const ScopeColumn& column : columns) AddColumns(*column.value, &read);
  return read;
}

bool Scope::HasTable(const std::string& table) const {
  return std::any_of(columns.begin(), columns.end(),
                     [&](const ScopeColumn& column) { return column.table == table; });
}

std::vector<ScopeColumn> Scope::Expand(const std::string& table) const {
  std::vector<ScopeColumn> expanded;
  for (const ScopeColumn& column : columns) {
    if (IsVisible(column, table) && !column.hidden) expanded.push_back(column);
  }
  return expanded;
}

std::string Scope::Missing(const std::string& table, const std::string& name) const {
  constexpr size_t kListedMax = 20;
  if (!table.empty() && !HasTable(table)) {
    bool is_json = std::any_of(columns.begin(), columns.end(), [&](const ScopeColumn& column) {
      return column.name == table && column.value->type == Type::kJson;
    });
    return absl::StrCat(
        "missing FROM-clause entry for table ", Quoted(table),
        is_json ? absl::StrCat(": read the JSON field as ", Quoted(table), "->>'", name, "'") : "");
  }
  std::vector<std::string> names;
  for (const ScopeColumn& column : Expand(table)) names.push_back(Quoted(column.name));
  if (names.size() > kListedMax) {
    names.resize(kListedMax);
    names.emplace_back("...");
  }
  return absl::StrCat("column ", Quoted(name), " does not exist",
                      names.empty() ? "" : "; the columns are ", absl::StrJoin(names, ", "));
}

void Scope::Append(const Syntax& at, const Scope& other, Diagnostics& diagnostics) {
  const std::string* checked = nullptr;
  for (const ScopeColumn& column : other.columns) {
    if (column.table.empty() || (checked != nullptr && *checked == column.table)) continue;
    checked = &column.table;
    if (!HasTable(column.table)) continue;
    diagnostics.Fail(at, absl::StrCat("table name ", Quoted(column.table),
                                      " is specified more than once: add an alias"));
  }
  columns.insert(columns.end(), other.columns.begin(), other.columns.end());
}

}  // namespace kvd::sql
