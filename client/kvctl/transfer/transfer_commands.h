// import and export, by file, and the help that they share.
#pragma once

#include "client/kvctl/common/context.h"
#include "client/tools/file_import/bytes.h"
#include "client/tools/file_import/shape.h"

namespace kvd::kvctl {

struct PairImport {
  std::string file;
  std::string format = "json";  // or raw
  std::string prefix;           // put before each key
  bool resume = false;
  bool atomic = true;  // if the cluster has bulk changes, and without `resume`
  size_t window = 4096;
};
// import_pairs.cc: lines that have a key and a value each, as export writes them.
void ImportPairs(Context& context, const PairImport& args, files::Bytes* text);

struct RowExport {
  std::string file = "-";
  std::string format;  // csv, jsonl, text, or table: with tabs, as scan prints it
  std::string prefix;
  bool verbatim = false;
};
// tables/export_rows.cc: the values of a scan, without their keys. Of a collection's prefix, only
// the records are written.
void ExportRows(Context& context, const RowExport& args, const ScanOptions& all_keys);

// import_command.cc: the options that describe the layout of a file, in this group of the help.
void AddReaderOptions(CLI::App* command, files::Hints* hints, const char* group);
CLI::Option* AddDecimalMarkOption(CLI::App* command, std::optional<char>* mark,
                                  files::Hints* hints);
// load_command.cc: the subcommand of `collection`.
void AddLoadCommand(CLI::App* group, Context& context);
// export_command.cc
void AddExportCommand(CLI::App& app, Context& context);
// table_commands.cc
void AddTableCommands(CLI::App& app, Context& context);

inline constexpr const char* kEncodingHelp =
    "Such as UTF-8, UTF-16LE, Windows-1250, Windows-1252 (default: detected)";
inline constexpr const char* kRecordFooter =
    "json: {\"key\": ..., \"value\": ...}, with key_base64 or value_base64 for bytes that are not "
    "UTF-8,\n"
    "and expires_at if the key expires.\n"
    "raw: a backslash is written as \\\\, a tab as \\t, a line feed as \\n, any other byte as "
    "\\xNN. A key that\n"
    "expires has TAB \\@TIME after its value.";

}  // namespace kvd::kvctl
