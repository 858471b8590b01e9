// The values under a prefix as CSV, JSON lines or text.
#include <algorithm>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/views.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/table_text.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/lib/kv/leased_rows.h"
#include "client/tools/file_import/json.h"
#include "client/tools/tables/descriptors.h"
#include "client/tools/types/cell_rules.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::kvctl {
namespace {

// Rows are written under one header, so their tables must have the same columns, in any order.
void CheckSameColumns(const std::vector<TablePart>& parts) {
  const TableLayout& first = parts[0].descriptor.layout;
  for (const TablePart& part : parts) {
    const TableLayout& layout = part.descriptor.layout;
    if (layout.format != "csv" && first.format != "csv") continue;
    if (layout.format == first.format && std::ranges::is_permutation(layout.columns, first.columns))
      continue;
    throw Failure{absl::FailedPreconditionError(absl::StrCat(
        "the range holds ", Describe(first), " and, from key ", Escape(part.range.start), ", ",
        Describe(layout), ": choose a longer prefix"))};
  }
}

const TablePart& PartOfKey(const std::vector<TablePart>& parts, const std::string& key) {
  return *(std::partition_point(parts.begin() + 1, parts.end(),
                                [&key](const TablePart& part) { return part.range.start <= key; }) -
           1);
}

// The null markers that are text if they are quoted. Options of a later version are ignored.
std::vector<std::string> QuotableMarkers(const TableDescriptor& table) {
  auto rules = tables::DecodeRules(table.rules);
  if (!rules.ok() || rules->quoted_nulls != false) return {};
  std::vector<std::string> markers = rules->nulls;
  for (const std::string& column : table.layout.columns) {
    for (std::string& marker : rules->NullsOf(column)) markers.push_back(std::move(marker));
  }
  return markers;
}

// Nothing: the values are written as they are.
std::optional<TableText> TableFor(const std::vector<TablePart>& parts, const RowExport& args) {
  CheckSameColumns(parts);
  const TableLayout& layout = parts[0].descriptor.layout;
  if (args.format == "text" || (args.format == "jsonl" && (!layout || layout.format == "json")))
    return std::nullopt;
  if (layout.format == "json") {
    throw Failure{absl::FailedPreconditionError(
        "the rows of \"" + Escape(args.prefix) +
        "\" are JSON: export them as jsonl, or select their fields with kvctl sql")};
  }
  if (layout.format != "csv") {
    throw Failure{absl::FailedPreconditionError(
        "the prefix \"" + Escape(args.prefix) +
        "\" has no columns: tables are created by importing CSV or by a query job")};
  }
  RowFormat format = args.format == "csv"     ? RowFormat::kCsv
                     : args.format == "jsonl" ? RowFormat::kJson
                                              : RowFormat::kText;
  return TableText{format, layout.columns, layout.delimiter, !args.verbatim};
}

absl::StatusOr<std::string> ValueLine(const RowExport& args, const std::string& value) {
  if (args.format == "text") return value + "\n";
  absl::Status valid = files::JsonFields(value).status();
  if (!valid.ok()) return valid;
  return files::JsonLine(value) + "\n";
}

// Restricts a scan of a collection's prefix to the records.
ScanOptions WithoutCollectionKeys(Client* client, ScanOptions scan) {
  const std::string prefix = scan.start;
  const std::string definition = prefix + ".collection";
  if (!prefix.ends_with('/') || scan.end != PrefixEnd(prefix) || definition.size() > kKeyBytesMax ||
      !OrFail(client->Get(definition, scan.read)))
    return scan;
  const TableCatalog catalog =
      OrFail(tables::ReadCatalog(client, PrefixRange(definition), scan.read.timestamp));
  if (auto own = catalog.find(prefix); own != catalog.end() && own->second.layout) {
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat("the prefix \"", Escape(prefix), "\" is both a table and a collection; \"",
                     Escape(prefix), "r/\" has the records"))};
  }
  return scan.WithPrefix(prefix + "r/");
}

}  // namespace

void ExportRows(Context& context, const RowExport& args, const ScanOptions& all_keys) {
  Client* client = OrFail(context.client());
  const ScanOptions scan = WithoutCollectionKeys(client, all_keys);
  // The file stays as it is until there is an answer.
  auto [scanner, more] = tables::ScanTable(client, scan);
  OrFail(scanner->status());
  std::vector<TablePart> parts(1);
  if (args.format != "text")
    parts = OrFail(tables::ReadParts(client, {scan.start, scan.end}, scanner->timestamp()));
  std::optional<TableText> table = TableFor(parts, args);
  if (scan.read.timestamp == 0) WarnOfStaleViews(ListViews(context, {scan.start, scan.end}));
  const TablePart* part = nullptr;
  std::ofstream file;
  if (args.file != "-") file.open(args.file, std::ios::binary);
  std::ostream& out = args.file == "-" ? std::cout : file;
  if (table) out << table->Header();
  TransferProgress progress("exported", 0);
  uint64_t records = 0, bytes = 0, temporary = 0;
  for (; more && out; more = out && scanner->Next()) {
    const std::string& value = scanner->value().bytes;
    if (table && (part == nullptr || !part->range.Contains(scanner->key()))) {
      part = &PartOfKey(parts, scanner->key());
      table->SetStoredLayout(part->descriptor.layout.columns, part->descriptor.layout.delimiter);
      table->null_markers = QuotableMarkers(part->descriptor);
    }
    auto lines = table ? table->Rows(value) : ValueLine(args, value);
    if (!lines.ok())
      throw Failure{absl::FailedPreconditionError(
          absl::StrCat("key ", Escape(scanner->key()), ": ", lines.status().message()))};
    if (args.file != "-") progress.Show(++records, bytes += lines->size());
    if (scanner->value().expires_at != 0 || client::IsLeased(*scanner)) ++temporary;
    out << *lines;
  }
  OrFail(scanner->status());
  if (file.is_open()) file.close();
  if (!file)
    throw Failure{absl::UnavailableError(args.file + " cannot be written: " + std::strerror(errno)),
                  kFileFailed};
  if (args.file != "-") progress.Done(records, bytes);
  if (args.file != "-" && context.json()) std::cout << "{\"exported\": " << records << "}\n";
  if (temporary > 0 && args.format != "table")
    std::cerr << temporary << " keys have a TTL or a lease, which --format " << args.format
              << " does not record: imported again, they are permanent\n";
  if (table && table->guarded > 0)
    std::cerr << "put ' before " << table->guarded
              << " cells that a spreadsheet would evaluate as formulas; --verbatim leaves them "
                 "unchanged\n";
}

}  // namespace kvd::kvctl
