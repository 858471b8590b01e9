#include "client/tools/tables/type_scan.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/tools/tables/row_scan.h"
#include "client/tools/types/declarations.h"
#include "client/tools/types/type_inference.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

absl::Status ScanStoredRows(Client* client, const KeyRange& range, const TypeScanOptions& options,
                            RowScan* scan) {
  auto scanner = client->Scan({.start = range.start, .end = range.end});
  while (scanner->Next()) {
    scan->Add(scanner->key(), scanner->value().bytes);
    options.progress(scan->rows(), scan->bytes());
  }
  return scanner->status();
}

// Nothing if the prefix is not in any table.
absl::StatusOr<std::optional<TableDescriptor>> TableToScan(const TableCatalog& catalog,
                                                           const std::string& prefix) {
  const auto* table = FindTable(catalog, prefix);
  if (table == nullptr) return std::nullopt;
  if (table->first != prefix) {
    return absl::FailedPreconditionError(
        absl::StrCat("the prefix ", Printable(prefix), " is a part of the table ",
                     Printable(table->first), ": name that table"));
  }
  TablePart part{{}, true, prefix, table->second};
  absl::Status usable = CheckComplete(part);
  usable.Update(CheckValid(part));
  if (!usable.ok()) return usable;
  const std::string& format = table->second.layout.format;
  if (format == "csv" || format == "json") return table->second;
  return absl::FailedPreconditionError(absl::StrCat("only CSV and JSON have column types, but ",
                                                    Printable(prefix), " holds ", format));
}

absl::Status CheckScannedRows(const RowScan& scan, const TypeScanOptions& options, bool described,
                              std::vector<std::string>* notes) {
  if (!described &&
      (scan.malformed().count > 0 || scan.inference().types().empty() || scan.rows() == 0)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the prefix ", Printable(options.prefix), " is not a table, and ",
                     scan.rows() == 0 ? "has no keys" : "its values are not all JSON objects",
                     scan.malformed().count > 0 ? " (" + scan.malformed().first + ")" : ""));
  }
  if (scan.malformed().count > 0) {
    notes->push_back(absl::StrCat("warning: ", scan.malformed().count,
                                  " malformed rows were ignored, first ", scan.malformed().first));
  }
  if (scan.misfits().count == 0) return absl::OkStatus();
  std::string problem = absl::StrCat(scan.misfits().count, " of ", scan.rows(),
                                     " rows do not fit, first ", scan.misfits().first);
  if (options.forces || options.declarations.empty()) {
    notes->push_back("warning: " + problem);
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      problem + ". Nothing was changed; with --force, queries treat these rows as bad records");
}

absl::Status ReplaceUnchanged(Client* client, const std::string& prefix,
                              const std::optional<TableDescriptor>& before,
                              const TableDescriptor& after) {
  bool changed = false;
  absl::Status status =
      UpdateDescriptor(client, prefix, [&](const std::optional<TableDescriptor>& now) {
        changed = now != before && now != after;
        return changed ? now : after;
      });
  if (!status.ok() || !changed) return status;
  return absl::AbortedError(absl::StrCat("another writer has changed the table ", Printable(prefix),
                                         " during the scan: run the command again"));
}

}  // namespace

absl::StatusOr<TypeScanResult> ScanTypes(Client* client, const TypeScanOptions& options) {
  auto catalog = ReadCatalog(client, PrefixRange(options.prefix));
  if (!catalog.ok()) return catalog.status();
  auto stored = TableToScan(*catalog, options.prefix);
  if (!stored.ok()) return stored.status();
  TypeScanResult result{stored->value_or(TableDescriptor{{"json"}, {}}), {}};
  TableDescriptor& table = result.table;
  auto declarations = MatchColumns(table.layout, options.declarations);
  if (!declarations.ok()) return declarations.status();
  if (options.resets) table.types.clear();
  bool infers = options.infers || table.types.empty();
  // Rows that do not fit earlier declarations must not prevent a new one.
  RowScan scan(infers ? table : TableDescriptor{table.layout, {}}, *declarations);
  absl::Status status;
  for (const TablePart& part : SplitByTable(*catalog, PrefixRange(options.prefix))) {
    if (status.ok() && part.prefix.size() <= options.prefix.size())
      status = ScanStoredRows(client, part.range, options, &scan);
  }
  if (status.ok()) status = CheckScannedRows(scan, options, stored->has_value(), &result.notes);
  if (!status.ok()) return status;
  if (infers) {
    // A declared field of JSON stays even if no row has it.
    for (const ColumnType& column : std::exchange(table.types, scan.inference().types())) {
      if (column.declared) SetColumn(column, &table.types);
    }
    for (std::string& note : scan.inference().Notes({}, table.types, "kvctl table set-type with"))
      result.notes.push_back(std::move(note));
  }
  for (const ColumnType& column : *declarations) SetColumn(column, &table.types);
  status = ReplaceUnchanged(client, options.prefix, *stored, table);
  if (!status.ok()) return status;
  return result;
}

}  // namespace kvd::tables
