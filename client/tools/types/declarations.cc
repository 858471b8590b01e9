#include "client/tools/types/declarations.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

absl::StatusOr<std::string> CanonicalType(std::string name) {
  const std::map<std::string, std::set<std::string>> aliases = {
      {"boolean", {"bool"}},
      {"bigint", {"int", "integer", "smallint", "int2", "int4", "int8"}},
      {"numeric", {"decimal"}},
      {"double precision", {"double", "float", "float4", "float8", "real"}},
      {"text", {"varchar", "character varying", "string"}},
      {"date", {}},
      {"timestamp", {"timestamp without time zone", "datetime"}},
      {"timestamptz", {"timestamp with time zone"}},
      {"interval", {}},
      {"jsonb", {"json"}}};
  absl::AsciiStrToLower(&name);
  absl::RemoveExtraAsciiWhitespace(&name);
  for (const auto& [type, others] : aliases) {
    if (name == type || others.contains(name)) return type;
  }
  return absl::InvalidArgumentError(absl::StrCat(
      Readable(name), " is not a valid type: use boolean, bigint, numeric, double precision, ",
      "text, date, timestamp, timestamptz, interval or jsonb",
      absl::StrContains(name, '(') ? ", without a length or precision" : ""));
}

absl::StatusOr<std::string> ExactColumnName(const TableLayout& layout, const std::string& name) {
  if (layout.format == "json" || std::ranges::count(layout.columns, name) > 0) return name;
  auto matches = [&name](const std::string& column) { return EqualsInAnyCase(column, name); };
  if (std::ranges::count_if(layout.columns, matches) == 1)
    return *std::ranges::find_if(layout.columns, matches);
  return absl::InvalidArgumentError(
      absl::StrCat(Readable(name), " is not a column of ", Describe(layout)));
}

}  // namespace

absl::StatusOr<std::vector<ColumnType>> ParseDeclarations(const std::vector<std::string>& texts) {
  std::vector<ColumnType> declarations;
  for (const std::string& text : texts) {
    size_t equals = text.rfind('=');
    if (equals == text.npos || equals == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat(Readable(text), " is not of the form COLUMN=TYPE, such as price=numeric"));
    }
    auto type = CanonicalType(text.substr(equals + 1));
    if (!type.ok()) return type.status();
    declarations.push_back({text.substr(0, equals), *std::move(type), /*declared=*/true});
  }
  return declarations;
}

absl::StatusOr<std::vector<ColumnType>> MatchColumns(const TableLayout& layout,
                                                     std::vector<ColumnType> declarations) {
  if (!declarations.empty() && layout.format != "csv" && layout.format != "json") {
    return absl::InvalidArgumentError(
        absl::StrCat("only CSV and JSON have column types, but the format is ", layout.format));
  }
  std::set<std::string> names;
  for (ColumnType& declaration : declarations) {
    auto name = ExactColumnName(layout, declaration.name);
    if (!name.ok()) return name.status();
    declaration.name = *std::move(name);
    if (names.insert(declaration.name).second) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the type of column ", Readable(declaration.name), " is given twice"));
  }
  return declarations;
}

const ColumnType* FindColumn(const std::vector<ColumnType>& types, std::string_view name) {
  auto found = std::ranges::find(types, name, &ColumnType::name);
  return found == types.end() ? nullptr : &*found;
}

void SetColumn(const ColumnType& column, std::vector<ColumnType>* types) {
  auto found = std::ranges::find(*types, column.name, &ColumnType::name);
  if (found == types->end()) {
    types->push_back(column);
  } else {
    *found = column;
  }
}

}  // namespace kvd::tables
