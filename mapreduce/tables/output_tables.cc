#include "mapreduce/tables/output_tables.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/query/syntax/syntax.h"
#include "mapreduce/tables/input_tables.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {

std::vector<std::string> OutputColumns(const JobSpec& spec) {
  if (spec.query) return spec.graph.columns;
  if (spec.reduce.kind != CodeKind::kBuiltin ||
      (spec.reduce.text != "totals" && spec.reduce.text != "table-pairs"))
    return {};
  JobSpec bound = BindTables(spec);
  std::vector<mapreduce::Syntax> all;
  for (const char* name : {"select", "left-select", "right-select"}) {
    auto text = bound.map.parameters.find(name);
    if (text == bound.map.parameters.end()) continue;
    auto list = mapreduce::ParseList(text->second);
    if (list.ok()) all.insert(all.end(), list->begin(), list->end());
  }
  return mapreduce::ColumnNames(all);
}

namespace {

TableCatalog WrittenTables(const JobSpec& spec) {
  TableCatalog written;
  std::vector<std::string> columns = OutputColumns(spec);
  if (!columns.empty()) written[spec.output.prefix].layout = {"csv", ',', columns};
  for (size_t i = 0; i < spec.graph.types.size(); ++i)
    written[spec.output.prefix].types.push_back({columns[i], spec.graph.types[i], true});
  if (!CopiesRows(spec)) return written;
  for (const InputTable& table : spec.tables) {
    std::string prefix = absl::StrCat(spec.output.prefix, table.prefix);
    if (!table.descriptor.empty() && DescriptorKey(prefix).size() <= kKeyBytesMax)
      written[prefix] = DecodeDescriptor(table.descriptor);
  }
  return written;
}

// Users' code, and a copy of keys without a descriptor, may write rows of any layout, as a put may.
bool MayWriteAnyLayout(const JobSpec& spec) {
  return spec.map.kind != CodeKind::kBuiltin ||
         (spec.reduce && spec.reduce.kind != CodeKind::kBuiltin) || CopiesRows(spec);
}

absl::Status MixedLayoutsError(const JobSpec& spec, const TablePart& part,
                               const TableLayout& written) {
  return absl::InvalidArgumentError(absl::StrCat(
      "the output is ", written ? Describe(written) : "not a table", ", but ",
      Printable(part.described ? part.prefix : spec.output.prefix), " holds ",
      Describe(part.descriptor.layout), ". Nothing was written; choose another output.prefix",
      spec.output.kind == OutputKind::kMerge ? ", or replace its rows instead of merging" : ""));
}

absl::StatusOr<TableCatalog> MergedDescriptors(const JobSpec& spec, TableCatalog written,
                                               const std::vector<TablePart>& present) {
  const std::string& prefix = spec.output.prefix;
  // A copy that joins rows without a descriptor gives them none.
  bool joins_plain_keys = std::any_of(present.begin(), present.end(), [&](const TablePart& part) {
    return part.has_rows && !part.described && LayoutAt(written, part.range.start);
  });
  if (joins_plain_keys && CopiesRows(spec)) written.clear();
  TableCatalog all = written;
  for (const TablePart& part : present) {
    const TableLayout& layout = LayoutAt(written, part.range.start);
    bool open = !layout && MayWriteAnyLayout(spec);
    bool inherited = part.described && part.prefix.size() < prefix.size();
    // A descriptor without rows is replaced.
    if (!part.has_rows && !open && (layout || !inherited)) continue;
    bool mixes = layout ? layout != part.descriptor.layout
                        : !open && part.descriptor.layout && part.prefix.size() <= prefix.size();
    if (mixes) return MixedLayoutsError(spec, part, layout);
    if (part.described && !inherited) all.emplace(part.prefix, part.descriptor);
  }
  return all;
}

}  // namespace

std::optional<KeyRange> OutputDescriptorKeys(const JobSpec& spec) {
  const std::string& prefix = spec.output.prefix;
  if (!spec.output.IsKeys() || PrefixesOverlap(prefix, kDescriptorPrefix) ||
      DescriptorKey(prefix).size() > kKeyBytesMax)
    return std::nullopt;
  return PrefixRange(DescriptorKey(prefix));
}

std::vector<KeyRange> OutputRanges(const JobSpec& spec) {
  std::vector<KeyRange> ranges;
  for (const TablePart& part : SplitByTable(WrittenTables(spec), PrefixRange(spec.output.prefix)))
    ranges.push_back(part.range);
  return ranges;
}

absl::StatusOr<TableCatalog> OutputDescriptors(const JobSpec& spec,
                                               const std::vector<TablePart>& present) {
  TableCatalog written = WrittenTables(spec);
  if (spec.output.kind == OutputKind::kMerge)
    return MergedDescriptors(spec, std::move(written), present);
  if (!written.empty() || MayWriteAnyLayout(spec)) return written;
  for (const TablePart& part : present) {
    if (part.descriptor.layout && part.prefix.size() < spec.output.prefix.size())
      return MixedLayoutsError(spec, part, {});
  }
  return written;
}

absl::Status CheckDrop(const Destination& output, const std::vector<TablePart>& present) {
  const std::string& prefix = output.prefix;
  auto is_own = [&](const TablePart& part) { return part.described && part.prefix == prefix; };
  const bool is_table = std::ranges::any_of(present, is_own);
  const bool has_rows = std::ranges::any_of(present, &TablePart::has_rows);
  if (output.drop == Dropped::kView)
    return output.replace_all || (!is_table && !has_rows) ? absl::OkStatus() : NoViewError(prefix);
  for (const TablePart& part : present) {
    if (part.prefix.size() <= prefix.size()) continue;
    return absl::InvalidArgumentError(absl::StrCat("cannot drop ", Printable(prefix),
                                                   ": it contains the table ",
                                                   Printable(part.prefix), "; drop that first"));
  }
  if (is_table || (!has_rows && output.if_exists)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      has_rows ? absl::StrCat("the keys with the prefix ", Printable(prefix), " are not a table; ",
                              "kvctl delete --prefix deletes them")
               : absl::StrCat("table ", Printable(prefix), " does not exist; kvctl table list ",
                              "shows the tables"));
}

}  // namespace kvd::jobs
