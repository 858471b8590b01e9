#include "mapreduce/sql/binder/tables.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::sql {
namespace {

class PrefixFinder {
 public:
  PrefixFinder(const jobs::Query& query, Diagnostics& diagnostics)
      : query_(query), diagnostics_(diagnostics) {}

  void Visit(const Syntax& node) {
    size_t outer = common_tables_.size();
    const Syntax& with = node["withClause"];
    for (const Syntax& table : with["ctes"].children) {
      Visit(table);
      common_tables_.push_back(table["ctename"].text);
    }
    if (node.kind == "RangeVar" && !IsCommonTable(node)) {
      prefixes_.insert(PrefixOfName(node, diagnostics_));
    } else if (node.kind == "RangeFunction") {
      if (auto call = PrefixOfCall(node, query_, diagnostics_)) prefixes_.insert(call->prefix);
    }
    for (const Syntax& child : node.children) {
      if (&child != &with) Visit(child);
    }
    common_tables_.resize(outer);
  }
  std::set<std::string> Take() { return std::move(prefixes_); }

 private:
  bool IsCommonTable(const Syntax& name) const {
    return !name["schemaname"] &&
           std::count(common_tables_.begin(), common_tables_.end(), name["relname"].text) != 0;
  }

  const jobs::Query& query_;
  Diagnostics& diagnostics_;
  std::vector<std::string> common_tables_;
  std::set<std::string> prefixes_;
};

ScanColumn::Doubt DoubtOf(const ColumnType& column, bool is_json) {
  if (column.declared) return ScanColumn::Doubt::kNone;
  if (column.type == "date" || column.type == "timestamp") return ScanColumn::Doubt::kCut;
  const bool text = column.empty || (is_json && column.type == "text");
  return text ? ScanColumn::Doubt::kText : ScanColumn::Doubt::kNone;
}

// A column without any value has no type yet.
std::vector<ScanColumn> ColumnsOf(const TableDescriptor& descriptor) {
  std::vector<ScanColumn> columns;
  bool is_json = descriptor.layout.format == "json";
  if (is_json && descriptor.types.empty()) return {{"value", Type::kJson}};
  if (!is_json) {
    bool untyped = descriptor.layout.format == "csv" && descriptor.types.empty();
    for (const std::string& name : descriptor.layout.columns)
      columns.push_back({.name = name, .untyped = untyped});
  }
  for (size_t i = 0; i < descriptor.types.size(); ++i) {
    const ColumnType& known = descriptor.types[i];
    if (is_json) columns.push_back({known.name});
    if (i >= columns.size() || columns[i].name != known.name) continue;
    columns[i].type = known.empty ? Type::kUnknown : FindType(known.type).value_or(Type::kText);
    columns[i].doubt = DoubtOf(known, is_json);
    columns[i].inferred_text = !known.declared && !known.empty && known.type == "text";
  }
  return columns;
}

ScanPart::Format FormatOf(const TableDescriptor& descriptor) {
  if (descriptor.layout.format == "csv") return ScanPart::Format::kCsv;
  bool has_fields = descriptor.layout.format == "json" && !descriptor.types.empty();
  return has_fields ? ScanPart::Format::kJson : ScanPart::Format::kWhole;
}

// A type that can read the cells of both.
Type TypeForBoth(Type a, Type b) {
  auto [low, high] = std::minmax(a, b);
  bool numbers = low >= Type::kBigint && high <= Type::kDouble;
  bool times = low >= Type::kDate && high <= Type::kTimestampTz;
  return low == high || low == Type::kUnknown || numbers || times ? high : Type::kText;
}

// The column of earlier tables that a field continues; null if there is none. The headers of CSV
// files may differ in case.
ScanColumn* FindColumn(const std::string& name, const std::vector<ScanColumn>& own, bool any_case,
                       std::span<ScanColumn> earlier) {
  auto similar = [&name](const ScanColumn& other) { return EqualsInAnyCase(other.name, name); };
  auto found = std::find_if(earlier.begin(), earlier.end(),
                            [&name](const ScanColumn& other) { return other.name == name; });
  if (found == earlier.end() && any_case && std::count_if(own.begin(), own.end(), similar) == 1)
    found = std::find_if(earlier.begin(), earlier.end(), similar);
  return found == earlier.end() ? nullptr : &*found;
}

// A JSON field is read by its exact name. Gives that name to a column that only CSV files have so
// far, in another case, so that the result does not depend on the order of the tables.
void AdoptSpelling(const std::string& field, const std::vector<ScanColumn>& own,
                   ScanSource* source) {
  ScanColumn* column = FindColumn(field, own, /*any_case=*/true, source->columns);
  if (column == nullptr || column->name == field) return;
  if (std::ranges::any_of(source->parts, [column](const ScanPart& part) {
        return part.format != ScanPart::Format::kCsv &&
               std::ranges::contains(part.fields, column->name);
      }))
    return;
  for (ScanPart& part : source->parts) std::ranges::replace(part.fields, column->name, field);
  column->csv_name = std::exchange(column->name, field);
}

void AddPart(const TablePart& part, ScanSource* source) {
  ScanPart& added = source->parts.emplace_back(
      ScanPart{part.range.start, FormatOf(part.descriptor), part.descriptor.layout.delimiter});
  std::vector<ScanColumn> own = ColumnsOf(part.descriptor);
  size_t earlier = source->columns.size();
  for (const ScanColumn& column : own) {
    if (added.format == ScanPart::Format::kJson) AdoptSpelling(column.name, own, source);
    ScanColumn* same = FindColumn(column.name, own, added.format == ScanPart::Format::kCsv,
                                  std::span(source->columns).first(earlier));
    added.fields.push_back(same != nullptr ? same->name : column.name);
    if (same == nullptr) {
      source->columns.push_back(column);
      continue;
    }
    Type type = TypeForBoth(same->type, column.type);
    bool differ = same->type != column.type && std::min(same->type, column.type) != Type::kUnknown;
    same->untyped |= column.untyped || (differ && type == Type::kText);
    same->inferred_text |= column.inferred_text;
    if (same->type == Type::kUnknown) {
      same->doubt = column.doubt;
    } else if (column.type != Type::kUnknown && same->doubt != column.doubt) {
      same->doubt = ScanColumn::Doubt::kNone;
    }
    same->type = type;
  }
}

}  // namespace

std::string PrefixOfName(const Syntax& name, Diagnostics& diagnostics) {
  std::vector<std::string> parts = name["items"].Strings();
  for (const char* field : {"catalogname", "schemaname", "relname"})
    parts.push_back(name[field].text);
  std::string prefix;
  for (const std::string& part : parts) {
    if (part.empty()) continue;
    if (part.size() > kSqlNameBytesMax) {
      diagnostics.Fail(name, absl::StrCat("the table name has more than ", kSqlNameBytesMax,
                                          " bytes: read it as table_at('PREFIX')"));
    }
    char last = part.back();
    bool is_word = absl::ascii_isalnum(last) || last == '_' || !absl::ascii_isascii(last);
    absl::StrAppend(&prefix, part, is_word ? "/" : "");
  }
  return prefix;
}

const Syntax& CallOf(const Syntax& range) {
  const std::vector<Syntax>& functions = range["functions"].children;
  return functions.empty() ? range[""] : functions[0]["items"].children[0];
}

std::optional<PrefixCall> PrefixOfCall(const Syntax& range, const jobs::Query& query,
                                       Diagnostics& diagnostics) {
  const Syntax& call = CallOf(range);
  std::vector<std::string> name = call["funcname"].Strings();
  if (name.size() != 1 || (name[0] != "kv" && name[0] != "table_at")) return std::nullopt;
  PrefixCall found{.pairs = name[0] == "kv"};
  const std::vector<Syntax>& arguments = call["args"].children;
  const Syntax& argument = arguments.size() == 1 ? arguments[0] : call[""];
  auto number = static_cast<size_t>(argument.kind == "ParamRef" ? argument["number"].number : 0);
  if (argument.kind == "A_Const" && argument["sval"]) {
    found.prefix = argument["sval"]["sval"].text;
  } else if (number >= 1 && number <= query.parameters.size() && query.parameters[number - 1]) {
    found.prefix = *query.parameters[number - 1];
  } else {
    diagnostics.Fail(call, absl::StrCat("the argument of ", name[0],
                                        " must be one prefix, in single quotes or as a parameter"));
  }
  return found;
}

std::set<std::string> FindPrefixes(const Syntax& statement, const jobs::Query& query,
                                   Diagnostics& diagnostics) {
  PrefixFinder finder(query, diagnostics);
  finder.Visit(statement);
  return finder.Take();
}

ScanSource PairsSource() {
  return {{{"key", Type::kText, ScanColumn::Origin::kKey},
           {"value", Type::kText, ScanColumn::Origin::kValue}},
          {ScanPart()}};
}

absl::StatusOr<ScanSource> TableSource(const std::string& prefix,
                                       const std::vector<TablePart>& parts, bool allow_missing) {
  std::vector<const TablePart*> read;
  const TablePart* first_table = nullptr;
  bool has_table_rows = false;
  for (const TablePart& part : parts) {
    if (!part.range.Overlaps(PrefixRange(prefix))) continue;
    bool is_table = static_cast<bool>(part.descriptor.layout);
    if (is_table && first_table == nullptr) first_table = &part;
    has_table_rows |= is_table && part.has_rows;
    if (part.has_rows) read.push_back(&part);
  }
  bool inherits = first_table != nullptr && first_table->prefix.size() < prefix.size();
  if (read.empty() && !allow_missing && (first_table == nullptr || inherits)) {
    return absl::NotFoundError(
        inherits ? absl::StrCat("table_at('", first_table->prefix, "') reads the table around it")
                 : "kvctl table list shows the tables");
  }
  // A descriptor without rows counts only if it is the prefix's own, or there are no other keys.
  if (first_table == nullptr ||
      (!has_table_rows && !read.empty() && first_table->prefix.size() > prefix.size()))
    return PairsSource();
  if (read.empty()) read = {first_table};
  ScanSource source;
  for (const TablePart* part : read) {
    if (absl::Status valid = CheckValid(*part); !valid.ok()) return valid;
    if (part->descriptor.layout) {
      AddPart(*part, &source);
    } else {
      source.parts.push_back({part->range.start, ScanPart::Format::kNone});
    }
  }
  for (ScanColumn& column : source.columns) {
    if (column.type == Type::kUnknown) column.type = Type::kText;
  }
  return source;
}

std::optional<std::string> CollectionKey(const std::string& prefix) {
  constexpr size_t kNameBytesMax = 512;
  if (!prefix.ends_with('/') || prefix.size() > kNameBytesMax + 1) return std::nullopt;
  return prefix + ".collection";
}

std::optional<std::string> RecordsOfCollection(const std::string& prefix,
                                               const std::vector<TablePart>& parts) {
  std::optional<std::string> key = CollectionKey(prefix);
  if (!key || std::ranges::find(parts, *key, &TablePart::prefix) == parts.end())
    return std::nullopt;
  return prefix + "r/";
}

ScanSource RecordsSource(const std::string& records, const std::vector<TablePart>& parts) {
  auto part = std::ranges::find(parts, records, &TablePart::prefix);
  if (part == parts.end() || FormatOf(part->descriptor) != ScanPart::Format::kJson)
    return {{{"value", Type::kJson}}, {{.start = records, .fields = {"value"}}}};
  ScanSource source;
  AddPart(*part, &source);
  std::erase_if(source.columns, [](const ScanColumn& column) {
    return column.name == "id" || column.name == "value";
  });
  for (ScanColumn& column : source.columns) {
    if (column.type == Type::kUnknown) column.type = Type::kText;
  }
  return source;
}

}  // namespace kvd::sql
