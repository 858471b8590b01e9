// The values under a prefix as CSV, JSON lines or text.
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "client/files/json.h"
#include "client/files/layout.h"
#include "client/kvctl/format.h"
#include "client/kvctl/tables/table_text.h"
#include "client/kvctl/transfer_commands.h"
#include "client/kvctl/transfer_progress.h"

namespace kvd::kvctl {
namespace {

// Nothing: the values are written as they are.
std::optional<TableText> TableFor(Client* client, const RowExport& args) {
  auto layout = OrFail(files::FindLayout(client, args.prefix));
  if (args.format == "text" || (args.format == "jsonl" && (!layout || layout->format == "json")))
    return std::nullopt;
  if (!layout || layout->format != "csv") {
    throw Failure{absl::FailedPreconditionError(
        "the prefix \"" + Escape(args.prefix) +
        "\" has no columns: import of a CSV and the recipe query make tables")};
  }
  RowFormat format = args.format == "csv"     ? RowFormat::kCsv
                     : args.format == "jsonl" ? RowFormat::kJson
                                              : RowFormat::kText;
  return TableText{format, layout->columns, layout->delimiter, !args.verbatim};
}

absl::StatusOr<std::string> ValueLine(const RowExport& args, const std::string& value) {
  if (args.format == "text") return value + "\n";
  absl::Status valid = files::JsonFields(value).status();
  if (!valid.ok()) return valid;
  return files::JsonLine(value) + "\n";
}

}  // namespace

void ExportRows(Context& context, const RowExport& args, const ScanOptions& scan) {
  Client* client = OrFail(context.client());
  std::optional<TableText> table = TableFor(client, args);
  auto scanner = client->Scan(scan);
  // The file stays as it is until there is an answer.
  bool more = scanner->Next();
  OrFail(scanner->status());
  std::ofstream file;
  if (args.file != "-") file.open(args.file, std::ios::binary);
  std::ostream& out = args.file == "-" ? std::cout : file;
  if (table) out << table->Header();
  TransferProgress progress("exported", 0);
  uint64_t records = 0, bytes = 0;
  for (; more && out; more = out && scanner->Next()) {
    const std::string& value = scanner->value().bytes;
    auto lines = table ? table->Rows(value) : ValueLine(args, value);
    if (!lines.ok())
      throw Failure{absl::FailedPreconditionError(
          absl::StrCat("key ", Escape(scanner->key()), ": ", lines.status().message()))};
    if (args.file != "-") progress.Show(++records, bytes += lines->size());
    out << *lines;
  }
  OrFail(scanner->status());
  if (file.is_open()) file.close();
  if (!file)
    throw Failure{absl::UnavailableError(args.file + " can't be written: " + std::strerror(errno)),
                  kFileFailed};
  if (args.file != "-") progress.Done(records, bytes);
  if (args.file != "-" && context.json()) std::cout << "{\"exported\": " << records << "}\n";
  if (table && table->guarded > 0)
    std::cerr << "put ' before " << table->guarded
              << " cells that a spreadsheet would run; --verbatim leaves them\n";
}

}  // namespace kvd::kvctl
