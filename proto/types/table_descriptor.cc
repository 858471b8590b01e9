#include "proto/types/table_descriptor.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "proto/util/bytes.h"
#include "proto/util/csv.h"
#include "proto/util/limits.h"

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

std::string Describe(const TableLayout& layout) {
  if (!layout) return "keys without a table descriptor";
  if (layout.format != "csv") return layout.format;
  return "CSV with the columns " +
         Printable(JoinCsv(layout.columns, layout.delimiter), /*bytes_max=*/300);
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
