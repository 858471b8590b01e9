#include "proto/types/table_descriptor.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd {
namespace {

constexpr char kIncompleteFormat[] = "incomplete";
// The format of a malformed value, which is kept as the only column.
constexpr char kMalformedFormat[] = "malformed";

std::string EncodeLayout(const TableLayout& layout) {
  if (layout.format == kMalformedFormat && layout.columns.size() == 1) return layout.columns[0];
  std::vector<std::string> row = {layout.format, std::string(1, layout.delimiter)};
  row.insert(row.end(), layout.columns.begin(), layout.columns.end());
  return JoinCsv(row);
}

TableLayout DecodeLayout(std::string_view value) {
  auto row = SplitCsv(value);
  if (!row || row->size() < 2 || (*row)[1].size() != 1)
    return {kMalformedFormat, ',', {std::string(value)}};
  return {(*row)[0], (*row)[1][0], {row->begin() + 2, row->end()}};
}

// A bound of a range has at most one byte more than a key.
std::string DescriptorBound(std::string_view prefix) {
  return DescriptorKey(prefix).substr(0, kKeyBytesMax + 1);
}

bool TypesMatch(const TableLayout& layout, const std::vector<ColumnType>& types) {
  if (layout.format != "csv") return layout.format == "json";
  return std::ranges::equal(layout.columns, types, {}, {}, &ColumnType::name);
}

std::vector<ColumnType> StoredTypes(const TableLayout& layout, std::string_view value) {
  if (!value.starts_with(layout.format + ",")) return {};
  std::vector<ColumnType> types = DecodeTypes(value.substr(layout.format.size() + 1));
  if (!TypesMatch(layout, types)) types.clear();
  return types;
}

// The type that holds every value of a table of this format.
std::string WidestType(std::string_view format) { return format == "json" ? "jsonb" : "text"; }

}  // namespace

std::string EncodeDescriptor(const TableDescriptor& descriptor) {
  if (descriptor.pending.empty()) return EncodeLayout(descriptor.layout);
  TableLayout outer{kIncompleteFormat, ',', {EncodeLayout(descriptor.layout)}};
  outer.columns.insert(outer.columns.end(), descriptor.pending.begin(), descriptor.pending.end());
  return EncodeLayout(outer);
}

TableDescriptor DecodeDescriptor(std::string_view value) {
  TableLayout outer = DecodeLayout(value);
  if (outer.format != kIncompleteFormat || outer.columns.size() < 2) return {outer, {}};
  return {DecodeLayout(outer.columns[0]), {outer.columns.begin() + 1, outer.columns.end()}};
}

std::string EncodeTypes(const std::vector<ColumnType>& types) {
  std::vector<std::string_view> row;
  for (const ColumnType& column : types) {
    const char* inferred = column.empty ? "empty" : "inferred";
    row.insert(row.end(), {column.name, column.type, column.declared ? "declared" : inferred});
  }
  return JoinCsv(row);
}

std::vector<ColumnType> DecodeTypes(std::string_view value) {
  auto row = SplitCsv(value);
  if (!row || row->size() % 3 != 0) return {};
  std::vector<ColumnType> types;
  for (size_t at = 0; at < row->size(); at += 3) {
    const std::string& origin = (*row)[at + 2];
    if (origin != "declared" && origin != "inferred" && origin != "empty") return {};
    types.push_back({(*row)[at], (*row)[at + 1], origin == "declared", origin == "empty"});
  }
  return types;
}

DescriptorRows EncodeTable(std::string_view prefix,
                           const std::optional<TableDescriptor>& descriptor) {
  DescriptorRows rows;
  std::optional<std::string>& layout = rows[DescriptorKey(prefix)];
  if (descriptor) layout = EncodeDescriptor(*descriptor);
  if (TypesKey(prefix).size() > kKeyBytesMax) return rows;
  // Always written or deleted: the types of an earlier table may have outlived its descriptor.
  std::optional<std::string>& types = rows[TypesKey(prefix)];
  if (descriptor && !descriptor->types.empty())
    types = absl::StrCat(descriptor->layout.format, ",", EncodeTypes(descriptor->types));
  std::optional<std::string>& rules = rows[RulesKey(prefix)];
  if (descriptor && !descriptor->rules.empty()) rules = descriptor->rules;
  return rows;
}

TableCatalog DecodeCatalog(const DescriptorRows& rows) {
  TableCatalog catalog;
  for (const auto& [key, value] : rows) {
    if (!value) continue;
    std::string prefix(TableOfKey(key));
    if (!IsDetailKey(key)) {
      catalog[prefix] = DecodeDescriptor(*value);
      continue;
    }
    auto table = catalog.find(prefix);
    if (table == catalog.end()) continue;
    if (IsTypesKey(key)) {
      table->second.types = StoredTypes(table->second.layout, *value);
    } else {
      table->second.rules = *value;
    }
  }
  return catalog;
}

std::string_view TableOfKey(std::string_view key) {
  if (IsDetailKey(key)) key.remove_suffix(kTypesSuffix.size());
  return key.substr(kDescriptorPrefix.size());
}

std::string WiderType(std::string_view format, const std::string& a, const std::string& b) {
  if (a == b) return a;
  auto both_in = [&](std::initializer_list<std::string_view> types) {
    return std::ranges::count(types, a) > 0 && std::ranges::count(types, b) > 0;
  };
  if (both_in({"bigint", "numeric"})) return "numeric";
  if (both_in({"bigint", "numeric", "double precision"})) return "double precision";
  if (both_in({"date", "timestamp"})) return "timestamp";
  // In JSON, these are all strings. Times with and without an offset have no common type.
  if (both_in({"date", "timestamp", "timestamptz", "text"})) return "text";
  return WidestType(format);
}

std::vector<ColumnType> CombineTypes(const TableDescriptor& table,
                                     const std::vector<ColumnType>& added) {
  const std::string& format = table.layout.format;
  std::vector<ColumnType> types = table.types;
  if (types.empty() || (added.empty() && std::ranges::none_of(types, &ColumnType::declared)))
    return {};
  std::map<std::string, size_t> positions;
  for (size_t at = 0; at < types.size(); ++at) {
    positions.emplace(types[at].name, at);
    if (added.empty() && !types[at].declared) types[at] = {types[at].name, WidestType(format)};
  }
  for (const ColumnType& other : added) {
    auto position = positions.find(other.name);
    if (position == positions.end()) {
      if (format == "json") types.push_back(other);
      continue;
    }
    ColumnType& column = types[position->second];
    if (column.declared || other.empty) continue;
    if (column.empty) {
      column = other;
    } else {
      // The values of a declared type need not have the form from which that type is inferred: a
      // JSON string may hold a number. Only the same type and the widest one are sure to hold them.
      bool opaque = other.declared && other.type != column.type && format == "json";
      column.type = opaque ? WidestType(format) : WiderType(format, column.type, other.type);
    }
  }
  return types;
}

std::string Describe(const TableLayout& layout) {
  if (!layout) return "keys without a table descriptor";
  if (layout.format != "csv") return layout.format;
  return "CSV with the columns " +
         Readable(JoinCsv(layout.columns, layout.delimiter), /*bytes_max=*/300);
}

absl::Status CheckValid(const TablePart& part) {
  if (part.descriptor.layout.format != kMalformedFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the key ", Printable(DescriptorKey(part.prefix)), " is not a valid descriptor: delete it"));
}

absl::Status CheckComplete(const TablePart& part) {
  if (part.descriptor.pending.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "prefix ", Printable(part.prefix), " is incomplete: the ", *part.descriptor.pending.begin(),
      " is in progress or was interrupted. Wait for it, repeat it with --replace, or delete the "
      "rows and the key ",
      Printable(DescriptorKey(part.prefix))));
}

KeyRange DescriptorKeys(const KeyRange& range) {
  return {DescriptorBound(range.start),
          range.end.empty() ? PrefixEnd(DescriptorKey("")) : DescriptorBound(range.end)};
}

const TableCatalog::value_type* FindTable(const TableCatalog& catalog, std::string_view key) {
  // The last prefix up to `rest` either matches it, or shares all matching prefixes with it.
  for (std::string rest(key);;) {
    auto after = catalog.upper_bound(rest);
    if (after == catalog.begin()) return nullptr;
    const std::string& last = std::prev(after)->first;
    if (rest.starts_with(last)) return &*std::prev(after);
    rest.erase(std::mismatch(rest.begin(), rest.end(), last.begin(), last.end()).first, rest.end());
  }
}

const TableLayout& LayoutAt(const TableCatalog& catalog, std::string_view key) {
  static const TableLayout* none = new TableLayout;
  const auto* table = FindTable(catalog, key);
  return table == nullptr ? *none : table->second.layout;
}

std::vector<TablePart> SplitByTable(const TableCatalog& catalog, const KeyRange& range) {
  std::set<std::string> starts = {range.start};
  for (const auto& [prefix, descriptor] : catalog) {
    for (const std::string& bound : {prefix, PrefixEnd(prefix)}) {
      if (range.Contains(bound)) starts.insert(bound);
    }
  }
  std::vector<TablePart> parts;
  for (const std::string& start : starts) {
    if (!parts.empty()) parts.back().range.end = start;
    TablePart& part = parts.emplace_back();
    part.range = {start, range.end};
    const auto* table = FindTable(catalog, start);
    if (table == nullptr) continue;
    part.described = true;
    part.prefix = table->first;
    part.descriptor = table->second;
  }
  return parts;
}

bool HasSeveralLayouts(const std::vector<TablePart>& parts) {
  return std::any_of(parts.begin(), parts.end(), [&parts](const TablePart& part) {
    return part.descriptor.layout != parts[0].descriptor.layout;
  });
}

std::vector<KeyRange> Without(const KeyRange& range, const KeyRange& removed) {
  if (!range.Overlaps(removed)) return {range};
  std::vector<KeyRange> rest;
  if (range.start < removed.start) rest.push_back({range.start, removed.start});
  if (!removed.end.empty() && range.Contains(removed.end)) rest.push_back({removed.end, range.end});
  return rest;
}

}  // namespace kvd
