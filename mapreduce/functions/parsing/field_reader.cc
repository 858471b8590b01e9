#include "mapreduce/functions/parsing/field_reader.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {
namespace {

constexpr size_t kColumnsMax = 10'000;

std::vector<std::string> SplitColumns(const std::string& text) {
  if (auto quoted = SplitCsv(text); quoted && !text.empty()) return *quoted;
  std::vector<std::string> names;
  for (size_t begin = 0; !text.empty();) {
    size_t end = text.find(',', begin);
    names.push_back(text.substr(begin, end == text.npos ? end : end - begin));
    if (end == text.npos) break;
    begin = end + 1;
  }
  return names;
}

// Of a JSON object: a name becomes a pointer.
std::string PointerTo(const std::string& name) {
  if (!name.empty() && name[0] == '/') return name;
  std::string pointer = "/";
  for (char c : name) {
    if (c == '~') {
      pointer += "~0";
    } else if (c == '/') {
      pointer += "~1";
    } else {
      pointer.push_back(c);
    }
  }
  return pointer;
}

// How fields of the rows are named.
struct Naming {
  bool json = false;
  bool header = false;
  std::vector<std::string> columns;
  std::string side;
};

FieldPlace PlaceOf(ParameterReader* p, const WantedField& field, const Naming& naming) {
  std::string name = WithoutPositionMark(field.name);
  if (name == "@key") return {FieldPlace::kKey, 0, ""};
  if (name == "@value") return {FieldPlace::kValue, 0, ""};
  if (naming.json) {
    FieldPlace place{FieldPlace::kNamed, 0, PointerTo(name)};
    if (!name.starts_with('/') && absl::StrContains(name, '.'))
      place.nested = absl::StrReplaceAll(place.name, {{".", "/"}});
    std::vector<std::string> optional = SplitColumns(p->Text("optional"));
    if (field.required && std::ranges::count(optional, name) == 0)
      place.counted_as = naming.side + name;
    return place;
  }
  size_t column = 0;
  auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), column);
  bool whole = error == std::errc() && end == name.data() + name.size();
  // $2030 in a table with fewer columns can only be a name.
  if (name != field.name && whole && column >= 1 && column <= naming.columns.size())
    return {FieldPlace::kColumn, column - 1, ""};
  auto at = std::find(naming.columns.begin(), naming.columns.end(), name);
  if (at != naming.columns.end()) {
    return {FieldPlace::kColumn, static_cast<size_t>(at - naming.columns.begin()), ""};
  }
  if (whole && column >= 1 && column <= kColumnsMax) return {FieldPlace::kColumn, column - 1, ""};
  if (naming.header && !name.empty()) return {FieldPlace::kNamed, 0, name};
  auto alike = [&name](const std::string& of) { return EqualsInAnyCase(of, name); };
  if (std::ranges::count_if(naming.columns, alike) == 1) {
    at = std::ranges::find_if(naming.columns, alike);
    return {FieldPlace::kColumn, static_cast<size_t>(at - naming.columns.begin()), ""};
  }
  const char* columns = naming.columns.empty()
                            ? ", but no column has a name: the input is empty, or was not imported "
                              "from a file with a header; -p columns=A,B names the columns, -p "
                              "header=true reads the names from the first row of each value"
                            : ": ";
  bool quoted = p->Text(field.parameter).find('"' + name + '"') != std::string::npos;
  bool unsplit =
      naming.columns.size() == 1 && naming.columns[0].find_first_of("\t;|,") != std::string::npos;
  p->Wrong(
      field.parameter,
      absl::StrCat(name == p->Text(field.parameter) ? "it" : Printable(name),
                   " must be @key, @value, a number from 1 to ", kColumnsMax,
                   " or one of the columns", columns, JoinCsv(naming.columns),
                   unsplit ? "; if that is several columns, import the file with --delimiter" : "",
                   quoted ? "; text needs single quotes" : ""));
  return {};
}

}  // namespace

bool ReadsRows(const std::vector<FieldPlace>& places) {
  return std::any_of(places.begin(), places.end(), [](const FieldPlace& place) {
    return place.kind == FieldPlace::kColumn || place.kind == FieldPlace::kNamed;
  });
}

std::vector<ParameterInfo> FieldParameters() {
  return {{"format", "delimited", "row format of the values: delimited, csv or json"},
          {"delimiter", "", "field delimiter, one byte; if unset, a tab, or a comma for csv"},
          {"columns", "", "comma-separated field names, in order"},
          {"header", "false", "true: the first row of each value holds the field names"},
          {"types", "", "comma-separated types of fields, such as day=date,amount=numeric"},
          {"optional", "", "comma-separated JSON fields that may be absent from all rows"}};
}

std::vector<ParameterInfo> SideParameters() {
  std::vector<ParameterInfo> all;
  for (const char* name :
       {"left-format", "left-delimiter", "left-columns", "left-header", "left-types",
        "right-format", "right-delimiter", "right-columns", "right-header", "right-types"})
    all.push_back({name, "", "overrides the parameter without the prefix for this side"});
  return all;
}

std::unique_ptr<FieldReader> MakeFieldReader(ParameterReader* p,
                                             const std::vector<WantedField>& fields,
                                             const std::string& side) {
  auto own = [&](const std::string& name) {
    return p->Text(side + name).empty() ? name : side + name;
  };
  enum Format : size_t { kDelimited, kCsv, kJson };
  size_t format = p->Choice(own("format"), {"delimited", "csv", "json"});
  std::string delimiter = p->Text(own("delimiter"));
  if (delimiter.size() > 1 || delimiter == "\"")
    p->Wrong(own("delimiter"), "it must be one byte other than \"");
  char byte = !delimiter.empty() ? delimiter[0] : format == kCsv ? ',' : '\t';
  Naming naming{format == kJson, p->Flag(own("header")), SplitColumns(p->Text(own("columns"))),
                side.empty() ? "" : side.substr(0, side.size() - 1) + ":"};
  if (naming.header && format == kJson) p->Wrong(own("header"), "but JSON has no header row");
  std::vector<FieldPlace> places;
  places.reserve(fields.size());
  for (const WantedField& field : fields) places.push_back(PlaceOf(p, field, naming));
  if (format == kJson) return MakeJsonReader(std::move(places));
  return MakeColumnReader(std::move(places), byte, format == kCsv, naming.header);
}

}  // namespace kvd::mapreduce
