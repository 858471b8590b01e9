#include "client/tools/tables/table_transfer.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/tables/row_scan.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {

absl::Status TableTransfer::Plan() {
  auto catalog = ReadCatalog(client_, source_.range);
  if (!catalog.ok()) return catalog.status();
  after_ = before_ = *std::move(catalog);
  absl::Status status = TakeInnerTables();
  for (const TablePart& part : SplitByTable(source_.tables, source_.range)) {
    if (status.ok() && !(part.described && IsInside(part.prefix))) status = TakeOuterTable(part);
  }
  if (status.ok()) status = CheckLayouts();
  if (status.ok()) status = WidenTypes();
  if (status.ok()) ChooseMarks();
  return status;
}

absl::StatusOr<bool> TableTransfer::KeepsRows(const KeyRange& range) const {
  auto has = HasKeysOutside(client_, range,
                            source_.replaces ? std::optional(source_.range) : std::nullopt);
  // A table that the user can't read whole is not this user's to change.
  return absl::IsPermissionDenied(has.status()) ? true : has;
}

// Tables that lie wholly in the range.
absl::Status TableTransfer::TakeInnerTables() {
  for (const auto& [prefix, descriptor] : before_) {
    if (!IsInside(prefix) || !(source_.replaces || LayoutAt(source_.tables, prefix))) continue;
    auto keeps = KeepsRows(PrefixRange(prefix));
    if (!keeps.ok()) return keeps.status();
    if (!*keeps) after_.erase(prefix);
  }
  for (const auto& [prefix, descriptor] : source_.tables) {
    if (!IsInside(prefix)) continue;
    // Keys that are already there without a descriptor get none.
    absl::StatusOr<bool> plain = LayoutAt(before_, prefix) ? false : KeepsRows(PrefixRange(prefix));
    if (!plain.ok()) return plain.status();
    if (!*plain) after_.emplace(prefix, descriptor);
  }
  return absl::OkStatus();
}

// A part of the source whose table, if it has one, extends beyond the range.
absl::Status TableTransfer::TakeOuterTable(const TablePart& part) {
  if (!part.described && !source_.replaces) return absl::OkStatus();
  // Descriptors of the cluster that would misname the part's rows go if they describe no others.
  for (const auto& [prefix, descriptor] : before_) {
    if (IsInside(prefix) || !PrefixRange(prefix).Overlaps(part.range) ||
        descriptor.layout == part.descriptor.layout)
      continue;
    auto keeps = KeepsRows(PrefixRange(prefix));
    if (!keeps.ok()) return keeps.status();
    if (!*keeps && after_.contains(prefix) && after_.at(prefix) == descriptor) after_.erase(prefix);
  }
  if (!part.described || LayoutAt(after_, part.range.start) == part.descriptor.layout)
    return absl::OkStatus();
  auto keeps = KeepsRows(PrefixRange(part.prefix));
  if (!keeps.ok()) return keeps.status();
  if (!*keeps) {
    after_[part.prefix] = part.descriptor;
    return absl::OkStatus();
  }
  // Beside keys without a descriptor, the rows of a prefix become a table of their own.
  const std::string& start = source_.range.start;
  if (source_.range != PrefixRange(start) || LayoutAt(after_, start)) return absl::OkStatus();
  keeps = KeepsRows(source_.range);
  if (keeps.ok() && !*keeps) after_[start] = part.descriptor;
  return keeps.status();
}

absl::Status TableTransfer::CheckLayouts() const {
  TableCatalog bounds = before_;
  bounds.insert(source_.tables.begin(), source_.tables.end());
  for (const TablePart& part : SplitByTable(bounds, source_.range)) {
    const std::string& key = part.range.start;
    const TableLayout& incoming = LayoutAt(source_.tables, key);
    const TableLayout& present = LayoutAt(before_, key);
    const TableLayout& resulting = LayoutAt(after_, key);
    absl::StatusOr<bool> mixes = false;
    if (resulting && resulting != incoming) {
      mixes = source_.replaces ? source_.has_rows(part.range) : static_cast<bool>(incoming);
    } else if (present && present != resulting) {
      mixes = KeepsRows(part.range);
    }
    if (!mixes.ok()) return mixes.status();
    if (!*mixes) continue;
    const auto* table = FindTable(resulting != incoming ? after_ : before_, key);
    return absl::FailedPreconditionError(absl::StrCat(
        "the ", source_.operation, " would put ", Describe(incoming), " into the table ",
        Printable(table->first), ", which holds ", Describe(table->second.layout),
        ". Nothing was changed: replace that whole prefix, or delete its rows first"));
  }
  return absl::OkStatus();
}

// A table that keeps rows and receives others needs types that hold both.
absl::Status TableTransfer::WidenTypes() {
  TableCatalog bounds = before_;
  bounds.insert(source_.tables.begin(), source_.tables.end());
  for (const TablePart& part : SplitByTable(bounds, source_.range)) {
    const auto* resulting = FindTable(after_, part.range.start);
    if (resulting == nullptr) continue;
    TableDescriptor& table = after_.at(resulting->first);
    for (const TableCatalog* origin : {&source_.tables, &std::as_const(before_)}) {
      const auto* other = FindTable(*origin, part.range.start);
      if (other == nullptr || other->second.layout != table.layout) continue;
      std::vector<ColumnType> types = CombineTypes(table, other->second.types);
      if (types == table.types) continue;
      absl::StatusOr<bool> has_rows = true;
      if (origin == &before_) {
        has_rows = KeepsRows(part.range);
      } else if (source_.replaces) {
        has_rows = source_.has_rows(part.range);
      }
      if (!has_rows.ok()) return has_rows.status();
      if (!*has_rows) continue;
      absl::StatusOr<std::vector<ColumnType>> needed =
          origin == &before_ ? std::move(types)
                             : TypesWithSourceRows(table, part.range, std::move(types));
      if (!needed.ok()) return needed.status();
      table.types = *std::move(needed);
    }
  }
  return absl::OkStatus();
}

// The source's types also cover its rows outside the range.
absl::StatusOr<std::vector<ColumnType>> TableTransfer::TypesWithSourceRows(
    const TableDescriptor& table, const KeyRange& range, std::vector<ColumnType> widest) const {
  bool typed = table.layout.format == "csv" || table.layout.format == "json";
  if (!source_.visit_rows || !typed) return widest;
  RowScan scan(table, {});
  absl::Status visited = source_.visit_rows(range, std::bind_front(&RowScan::Add, &scan));
  if (!visited.ok()) return visited;
  if (scan.rows() == 0) return table.types;
  return scan.inference().TypesWith(table.types).value_or(widest);
}

std::vector<std::string> TableTransfer::TypeChanges() const {
  std::vector<std::string> lines;
  for (const auto& [prefix, table] : after_) {
    auto old = before_.find(prefix);
    if (IsInside(prefix) || old == before_.end() || old->second.layout != table.layout) continue;
    for (const ColumnType& column : old->second.types) {
      auto now = std::ranges::find(table.types, column.name, &ColumnType::name);
      if (column.empty || (now != table.types.end() && now->type == column.type)) continue;
      lines.push_back(absl::StrCat("column ", Printable(column.name), " of the table ",
                                   Printable(prefix), " changes from ", column.type, " to ",
                                   now != table.types.end() ? now->type : "no type",
                                   ", because the ", source_.operation, " has other values"));
    }
  }
  return lines;
}

void TableTransfer::ChooseMarks() {
  for (const auto& [prefix, descriptor] : before_) {
    if (!after_.contains(prefix)) marked_[prefix] = descriptor;
  }
  for (const auto& [prefix, descriptor] : after_) {
    auto old = before_.find(prefix);
    if (old == before_.end() || old->second != descriptor) marked_[prefix] = descriptor;
  }
  const std::string& start = source_.range.start;
  bool whole_prefix = source_.replaces && source_.range == PrefixRange(start) &&
                      DescriptorKey(start).size() <= kKeyBytesMax;
  // A temporary descriptor covers the keys that are no table's, and spares an enclosing table.
  if (whole_prefix) marked_[start] = {LayoutAt(after_, start), {}};
  for (const TablePart& part : SplitByTable(after_, source_.range)) {
    if (!part.described || (whole_prefix && !IsInside(part.prefix))) continue;
    if (source_.replaces || LayoutAt(source_.tables, part.range.start))
      marked_[part.prefix] = part.descriptor;
  }
}

DescriptorRows TableTransfer::ChangedDescriptors() const {
  DescriptorRows rows;
  for (const auto& [prefix, descriptor] : before_) {
    if (!after_.contains(prefix)) rows.merge(EncodeTable(prefix, std::nullopt));
  }
  for (const auto& [prefix, descriptor] : after_) {
    TableDescriptor complete = descriptor;
    complete.pending.erase(source_.operation);
    auto old = before_.find(prefix);
    if (old == before_.end() || old->second != complete) rows.merge(EncodeTable(prefix, complete));
  }
  return rows;
}

absl::Status TableTransfer::Begin() {
  for (const auto& [prefix, descriptor] : marked_) {
    TableDescriptor incomplete = descriptor;
    incomplete.pending.insert(source_.operation);
    absl::Status status =
        UpdateDescriptor(client_, prefix, [&](const auto&) { return incomplete; });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

std::optional<TableDescriptor> TableTransfer::FinalDescriptor(const std::string& prefix) const {
  if (!after_.contains(prefix)) return std::nullopt;
  TableDescriptor complete = after_.at(prefix);
  complete.pending.erase(source_.operation);
  return complete;
}

absl::Status TableTransfer::Record(PendingEdits* edits) const {
  for (const auto& marked : marked_) {
    absl::Status status =
        edits->Update(marked.first, [&](const auto&) { return FinalDescriptor(marked.first); });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// Longer prefixes first: a job on an enclosing prefix waits until the last one is written.
absl::Status TableTransfer::Finish() {
  for (auto it = marked_.rbegin(); it != marked_.rend(); ++it) {
    std::optional<TableDescriptor> complete = FinalDescriptor(it->first);
    absl::Status status =
        CompleteDescriptor(client_, it->first, source_.operation, it->second.layout,
                           [&](const auto&) { return complete; });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace kvd::tables
