#include "mapreduce/tables/input_tables.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/functions/query/syntax/syntax.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

bool MapsWith(const JobSpec& spec, std::string_view function) {
  return spec.map.kind == CodeKind::kBuiltin && spec.map.text == function;
}

bool HasSides(const JobSpec& spec) {
  return MapsWith(spec, "join-sides") || MapsWith(spec, "table-sides");
}

bool HasParameter(const JobSpec& spec, const std::string& side, const std::string& name) {
  return spec.map.parameters.contains(name) || spec.map.parameters.contains(side + name);
}

bool NamesFormat(const JobSpec& spec, const std::string& side) {
  return HasParameter(spec, side, "format") || HasParameter(spec, side, "header");
}

// Imported text has one column. A job that asks for a later one means fields between tabs.
bool SplitsText(const JobSpec& spec, const std::string& side) {
  for (const std::string& name : {side + "on", std::string("key"), std::string("value")}) {
    auto field = spec.map.parameters.find(name);
    uint32_t number = 0;
    if (field != spec.map.parameters.end() && absl::SimpleAtoi(field->second, &number) &&
        number > 1)
      return true;
  }
  return false;
}

// The descriptor for a template that reads the table. The table is complete, so its list of pending
// operations is free to carry the value of the parameter `types`.
std::string WithTypes(const TableDescriptor& table) {
  std::vector<std::string> types;
  for (const ColumnType& column : table.types) {
    if (column.type != "text" && column.type != "jsonb")
      types.push_back(column.name + "=" + column.type);
  }
  return EncodeDescriptor(types.empty() ? table : TableDescriptor{table.layout, {JoinCsv(types)}});
}

void BindLayout(const JobSpec& spec, const std::string& side, const TableDescriptor& table,
                Code* map) {
  const TableLayout& layout = table.layout;
  bool has_delimiter = HasParameter(spec, side, "delimiter");
  if (!layout || NamesFormat(spec, side) || (has_delimiter && layout.format != "csv")) return;
  if (layout.format == "text" && SplitsText(spec, side)) return;
  map->parameters[side + "format"] = layout.format == "text" ? "delimited" : layout.format;
  if (!table.pending.empty() && !has_delimiter && !HasParameter(spec, side, "columns") &&
      !HasParameter(spec, side, "types"))
    map->parameters[side + "types"] = *table.pending.begin();
  if (layout.format == "json") return;
  if (!has_delimiter) map->parameters[side + "delimiter"] = std::string(1, layout.delimiter);
  if (!HasParameter(spec, side, "columns"))
    map->parameters[side + "columns"] = JoinCsv(layout.columns);
}

// The columns of all tables of the side, so that none is dropped unnoticed.
std::string AllColumns(const JobSpec& spec, const std::string& side) {
  std::vector<std::string> names;
  std::set<std::string> seen;
  for (const InputTable& table : spec.tables) {
    if (SideOfKey(spec, table.start) != side) continue;
    for (const std::string& name : DecodeDescriptor(table.descriptor).layout.columns) {
      if (seen.insert(name).second) names.push_back(mapreduce::QuotedName(name));
    }
  }
  return absl::StrJoin(names, ",");
}

// The parts with rows. A side without any rows keeps one table, which names its columns.
std::vector<const TablePart*> PartsToRead(const JobSpec& spec,
                                          const std::vector<TablePart>& parts) {
  std::set<std::string> sides;
  for (const TablePart& part : parts) {
    if (part.has_rows) sides.insert(SideOfKey(spec, part.range.start));
  }
  std::vector<const TablePart*> kept;
  for (const TablePart& part : parts) {
    if (part.has_rows || (part.described && sides.insert(SideOfKey(spec, part.range.start)).second))
      kept.push_back(&part);
  }
  return kept;
}

// join-sides emits rows as they are stored, so it can't match columns by name.
absl::Status CheckOneLayoutPerSide(const JobSpec& spec,
                                   const std::vector<const TablePart*>& parts) {
  std::map<std::string, const TablePart*> first;
  for (const TablePart* part : parts) {
    std::string side = SideOfKey(spec, part->range.start);
    const TablePart* other = first.emplace(side, part).first->second;
    if (side.empty() || NamesFormat(spec, side) || !spec.map.parameters.contains(side + "on") ||
        other->descriptor.layout == part->descriptor.layout)
      continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "one side of the join has ", Describe(other->descriptor.layout), " and, from key ",
        Printable(part->range.start), ", ", Describe(part->descriptor.layout),
        ": the template join-tables matches columns by name"));
  }
  return absl::OkStatus();
}

}  // namespace

bool ReadsByDescriptor(const JobSpec& spec) {
  if (HasSides(spec) || spec.map.kind == CodeKind::kPython) return true;
  if (spec.map.kind == CodeKind::kLua) return spec.map.text.find("map_row") != std::string::npos;
  return (MapsWith(spec, "fields") || MapsWith(spec, "select")) && !NamesFormat(spec, "");
}

bool ReadsOnlyRecords(const JobSpec& spec) {
  if (spec.map.kind == CodeKind::kLua) return ReadsByDescriptor(spec);
  return spec.map.kind == CodeKind::kBuiltin && !MapsWith(spec, "identity") &&
         !MapsWith(spec, "sizes");
}

bool CopiesRows(const JobSpec& spec) {
  bool keeps_pairs =
      !spec.reduce || (spec.reduce.kind == CodeKind::kBuiltin && spec.reduce.text == "identity");
  return (MapsWith(spec, "identity") || MapsWith(spec, "sample") || MapsWith(spec, "grep")) &&
         keeps_pairs && !spec.combine && spec.aggregator == Aggregator::kNone;
}

std::vector<KeyRange> InputRanges(const JobSpec& spec) {
  TableCatalog sides;
  for (const char* side : {"left", "right"}) {
    auto prefix = spec.map.parameters.find(side);
    if (HasSides(spec) && prefix != spec.map.parameters.end()) sides[prefix->second] = {};
  }
  std::vector<KeyRange> ranges;
  for (const KeyRange& input : SortedInputs(spec)) {
    for (const TablePart& part : SplitByTable(sides, input)) ranges.push_back(part.range);
  }
  return ranges;
}

std::string SideOfKey(const JobSpec& spec, std::string_view key) {
  std::string found;
  size_t longest = 0;
  for (const char* side : {"left", "right"}) {
    auto prefix = spec.map.parameters.find(side);
    if (!HasSides(spec) || prefix == spec.map.parameters.end()) continue;
    if (!key.starts_with(prefix->second) || prefix->second.size() < longest) continue;
    longest = prefix->second.size();
    found = absl::StrCat(side, "-");
  }
  return found;
}

absl::StatusOr<std::vector<InputTable>> ChooseTables(const JobSpec& spec,
                                                     const std::vector<TablePart>& parts,
                                                     uint32_t cluster_version) {
  // Types change the keys of a join, so all stores must know them.
  constexpr uint32_t kTypedTemplatesClusterVersion = 25;
  const bool has_types = cluster_version >= kTypedTemplatesClusterVersion &&
                         ReadsByDescriptor(spec) && spec.map.kind == CodeKind::kBuiltin;
  for (const TablePart& part : parts) {
    if (absl::Status complete = CheckComplete(part); !complete.ok()) return complete;
  }
  std::vector<InputTable> tables;
  bool copies = CopiesRows(spec) && spec.output.IsKeys();
  if (!copies && !ReadsByDescriptor(spec)) return tables;
  std::vector<const TablePart*> read = PartsToRead(spec, parts);
  if (std::none_of(read.begin(), read.end(), [](const TablePart* part) { return part->described; }))
    return tables;
  absl::Status status =
      MapsWith(spec, "join-sides") ? CheckOneLayoutPerSide(spec, read) : absl::OkStatus();
  size_t bytes = 0;
  for (const TablePart* part : read) {
    status.Update(CheckValid(*part));
    InputTable table{part->range.start, part->prefix,
                     !part->described ? ""
                     : has_types      ? WithTypes(part->descriptor)
                                      : EncodeDescriptor(part->descriptor)};
    bool continues = !copies && !tables.empty() && tables.back().descriptor == table.descriptor &&
                     SideOfKey(spec, tables.back().start) == SideOfKey(spec, table.start);
    if (continues) continue;
    bytes += table.start.size() + table.prefix.size() + table.descriptor.size();
    tables.push_back(std::move(table));
  }
  if (!status.ok()) return absl::InvalidArgumentError(status.message());
  if (bytes > kInputTableBytesMax && has_types) return ChooseTables(spec, parts, 0);
  if (bytes > kInputTableBytesMax)
    return LimitError("the table descriptors of the inputs", kInputTableBytesMax, bytes, "bytes");
  return tables;
}

JobSpec BindTables(const JobSpec& spec, const InputTable* table) {
  JobSpec bound = spec;
  // The output has the input's descriptor, so it must consist of whole rows.
  if (MapsWith(spec, "grep") && !spec.tables.empty()) {
    std::string format =
        DecodeDescriptor((table != nullptr ? *table : spec.tables[0]).descriptor).layout.format;
    if (format == "csv" || format == "json") bound.map.parameters.emplace("format", format);
  }
  if (!ReadsByDescriptor(spec) || spec.map.IsScript()) return bound;
  std::map<std::string, const InputTable*> sides;
  if (table != nullptr) sides[SideOfKey(spec, table->start)] = table;
  for (const InputTable& first : spec.tables) sides.emplace(SideOfKey(spec, first.start), &first);
  for (const auto& [side, of] : sides) {
    if (of->descriptor.empty() || (side.empty() && HasSides(spec))) continue;
    BindLayout(spec, side, DecodeDescriptor(of->descriptor), &bound.map);
  }
  if (!MapsWith(spec, "table-sides")) return bound;
  for (std::string side : {"left-", "right-"}) {
    std::string all = AllColumns(spec, side);
    if (!all.empty()) bound.map.parameters.emplace(side.append("select"), all);
  }
  auto right = bound.map.parameters.find("right-select");
  if (right != bound.map.parameters.end() && spec.reduce.kind == CodeKind::kBuiltin &&
      spec.reduce.text == "table-pairs")
    bound.reduce.parameters.insert(*right);
  return bound;
}

}  // namespace kvd::jobs
