// import: its options, and which way each file takes.
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/common/input_files.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/atomic_import.h"
#include "client/kvctl/transfer/import_interrupt.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/file_import/loader.h"
#include "client/tools/file_import/paths.h"
#include "client/tools/file_import/table_options.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

struct ImportArgs {
  std::vector<std::string> paths;
  std::string name;
  std::vector<std::string> types;
  std::vector<std::string> date_formats;
  PairImport pairs;
  files::Hints hints;
  files::LoadOptions load;
  bool add_columns = false;
  bool dry_run = false;
  files::Omissions omissions;  // of the files that were read
};

absl::StatusOr<files::Bytes> OpenImported(const Context& context, const std::string& path) {
  if (path == "-") StandardInput(context);  // refused in the shell
  return files::OpenBytes(path);
}

void ImportPairFiles(Context& context, ImportArgs& args) {
  if (args.hints.format == "raw") args.pairs.format = "raw";
  for (const std::string& path : args.paths) {
    files::Bytes bytes = OrFail(OpenImported(context, args.pairs.file = path));
    if (!files::CompressionOf(bytes.Peek(8)).empty()) bytes = files::Unpack(std::move(bytes));
    // Raw lines may hold any bytes.
    std::string encoding = args.hints.encoding;
    if (encoding.empty() && args.pairs.format == "json")
      encoding = files::GuessEncoding(bytes.Peek(8).substr(0, 8));
    if (!encoding.empty()) bytes = files::Decode(std::move(bytes), encoding);
    ImportPairs(context, args.pairs, &bytes);
  }
}

// Null if the records are to be written in batches.
std::unique_ptr<AtomicImport> OpenRecordImport(Context& context, const ImportArgs& args,
                                               size_t file_count) {
  if (!args.pairs.atomic || args.pairs.resume) return nullptr;
  constexpr size_t kFilesMax = files::ImportChange::kReplacedFilesMax;
  if (args.load.replace && args.load.key.empty() && file_count > kFilesMax) {
    std::cerr << "note: this import is not atomic: it replaces " << file_count
              << " files, and the limit is " << kFilesMax << "\n";
    return nullptr;
  }
  if (files::OverlapsReservedKeys(PrefixRange(args.load.prefix))) {
    std::cerr << "note: this import is not atomic: the prefix has keys of etcd or of the system\n";
    return nullptr;
  }
  return OrFail(AtomicImport::Open(context, absl::StrJoin(args.paths, " ")));
}

absl::Status LoadFiles(Context& context, ImportArgs& args,
                       const std::vector<files::NamedPath>& paths, files::Loader* loader) {
  if (!args.name.empty() && paths.size() != 1)
    return absl::InvalidArgumentError("--name requires a single file");
  std::string told;
  for (const files::NamedPath& source : paths) {
    const std::string& path = source.path;
    auto bytes = OpenImported(context, path);
    if (!bytes.ok()) return bytes.status();
    auto file = files::RecordFile::Open(source.name, *std::move(bytes), args.hints);
    if (!file.ok()) return WithPrefix(file.status(), path, ": ");
    if (std::exchange(told, Describe(file->shape())) != told)
      args.load.note(absl::StrCat(Escape(path), ": ", told));
    for (const std::string& note : file->shape().notes)
      args.load.note(absl::StrCat(Escape(path), ": ", note));
    if (file->shape().kind == files::Shape::Kind::kKeysAndValues) {
      if (!args.load.cells.key.empty())
        return absl::InvalidArgumentError(path + " has its own keys: --key needs --format jsonl");
      if (!args.types.empty())
        return absl::InvalidArgumentError(path + " has its own keys: --type needs --format jsonl");
      if (!args.load.cells.empty())
        return absl::InvalidArgumentError(path + " has its own keys, and no cells to convert");
      if (args.dry_run)
        return absl::InvalidArgumentError(path +
                                          " has its own keys: --dry-run needs --format jsonl");
      args.pairs.file = path;
      ImportPairs(context, args.pairs, &file->bytes());
      continue;
    }
    if (args.pairs.resume)
      return absl::InvalidArgumentError(
          "--resume only applies to lines of key and value; use --replace to import a file again");
    absl::Status loaded =
        loader->Load(args.name.empty() ? source : files::NamedPath{path, args.name}, &*file);
    args.omissions.Merge(file->omissions(), Escape(path));
    if (!loaded.ok()) return loaded;
  }
  return absl::OkStatus();
}

// The columns of all CSV files after the first. A pipe cannot be read twice, and an unreadable file
// is reported when it is loaded.
std::vector<std::string> LaterColumns(const std::vector<files::NamedPath>& paths,
                                      const files::Hints& hints) {
  std::vector<std::string> columns;
  for (size_t i = 1; i < paths.size(); ++i) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(paths[i].path, ignored)) continue;
    auto bytes = files::OpenBytes(paths[i].path);
    if (!bytes.ok()) continue;
    auto file = files::RecordFile::Open(paths[i].name, *std::move(bytes), hints);
    if (file.ok() && file->shape().kind == files::Shape::Kind::kTable)
      columns = tables::UniteColumns(columns, file->shape().columns);
  }
  return columns;
}

// Gives the exit code.
int ImportRecords(Context& context, ImportArgs& args) {
  args.load.types = OrFail(tables::ParseDeclarations(args.types));
  for (const std::string& text : args.date_formats) {
    auto format = tables::TimeFormat::Parse(text);
    if (!format.ok())
      throw Failure{
          absl::InvalidArgumentError(absl::StrCat("--date-format ", format.status().message()))};
    args.load.cells.time_formats.push_back(*std::move(format));
  }
  std::vector<files::NamedPath> paths = OrFail(files::ListFiles(args.paths));
  args.load.note = [](const std::string& line) { std::cerr << line << "\n"; };
  OrFail(files::RecallTableOptions(OrFail(context.client()), &args.hints, &args.load));
  if (args.add_columns) args.load.added_columns = LaterColumns(paths, args.hints);
  std::unique_ptr<AtomicImport> atomic = OpenRecordImport(context, args, paths.size());
  if (args.dry_run && !atomic)
    throw Failure{absl::InvalidArgumentError("--dry-run is possible only for an atomic import")};
  if (args.load.replace && !args.load.key.empty())
    AffectedObjects(context, PrefixRange(args.load.prefix)).Print();
  TransferProgress progress("imported", 0);
  TouchedCollections touched(PrefixRange(args.load.prefix));
  args.load.progress = [&](std::string_view key, uint64_t records, uint64_t bytes) {
    touched.AddKey(key);
    if (!atomic) ImportInterruptNote::SetRecords(records);
    if (records % 256 == 0) progress.Show(records, bytes);
  };
  args.load.note = [&](const std::string& line) {
    progress.Clear();
    std::cerr << line << "\n";
  };
  files::Loader loader(OrFail(context.client()), args.load, atomic ? &atomic->change() : nullptr);
  absl::Status status = loader.Finish(LoadFiles(context, args, paths, &loader));
  progress.Clear();
  if (args.dry_run) {
    OrFail(status);
    OrFail(loader.PreviewTypes());
    for (const std::string& line : loader.TypeNotes()) std::cerr << line << "\n";
    for (const std::string& line : loader.CellNotes()) std::cerr << line << "\n";
    ShowDryRun(context, {{"imported", loader.records()},
                         {"refused", loader.refused()},
                         {"deleted", loader.replaced_keys()}});
    return loader.refused() > 0 ? kFileFailed : 0;
  }
  OrFail(atomic ? atomic->Finish(status) : status);
  uint64_t records = loader.records();
  uint64_t repeats = atomic ? atomic->repeated_keys() : loader.repeated_keys();
  if (loader.replaced_keys() > 0 && !args.load.key.empty())
    std::cerr << "--replace deleted the " << loader.replaced_keys() << " keys of the prefix\n";
  if (records + loader.refused() == 0 && !args.pairs.file.empty()) return 0;
  for (const std::string& line : loader.TypeNotes()) std::cerr << line << "\n";
  for (const std::string& line : loader.CellNotes()) std::cerr << line << "\n";
  progress.Done(records, loader.bytes());
  if (repeats > 0)
    std::cerr << repeats << " records repeat a key, and the last one counts: " << records - repeats
              << " keys are stored\n";
  for (const std::string& line : args.omissions.Describe()) std::cerr << line << "\n";
  if (loader.refused() > 0) std::cerr << "rejected " << loader.refused() << " records\n";
  if (context.json())
    std::cout << "{\"imported\": " << records << ", \"repeated_keys\": " << repeats
              << ", \"refused\": " << loader.refused()
              << ", \"other_lines\": " << args.omissions.Json() << "}\n";
  touched.WarnIfMarked(context);
  if (atomic) atomic->PrintUndo(args.load.prefix);
  return loader.refused() > 0 ? kFileFailed : 0;
}

constexpr char kWithPrefix[] = "With --prefix";

void AddCellOptions(CLI::App* command, ImportArgs* args) {
  AddDecimalMarkOption(command, &args->load.cells.decimal_mark, &args->hints)->group(kWithPrefix);
  command
      ->add_flag("--add-columns", args->add_columns,
                 "Match CSV columns by name, and add those that the table lacks")
      ->group(kWithPrefix);
  command
      ->add_option("--null", args->load.cells.nulls,
                   "A cell that means NULL, such as N/A; may be repeated")
      ->type_name("TEXT")
      ->allow_extra_args(false)
      ->group(kWithPrefix);
  command
      ->add_option("--null-in", args->load.cells.column_nulls,
                   "A cell that means NULL in one column, such as price=N/A; may be repeated")
      ->type_name("COLUMN=TEXT")
      ->allow_extra_args(false)
      ->group(kWithPrefix);
  command
      ->add_option("--date-format", args->date_formats,
                   "Convert dates and times of this format, such as %d.%m.%Y; may be repeated")
      ->type_name("FORMAT")
      ->allow_extra_args(false)
      ->group(kWithPrefix);
}

CLI::Option* AddListOption(CLI::App* command, const char* name, const char* help,
                           std::vector<std::string>* list) {
  auto set = [list](const std::string& text) {
    *list = SplitCsv(text).value_or(std::vector{text});
  };
  return command->add_option_function<std::string>(name, set, help)->join(',');
}

CLI::Option* AddChoiceOption(CLI::App* command, const char* name, const char* help,
                             std::optional<bool>* choice) {
  auto set = [choice](const std::string& text) { *choice = text == "yes"; };
  return command->add_option_function<std::string>(name, set, help)
      ->check(CLI::IsMember({"yes", "no"}));
}

void AddRecordOptions(CLI::App* command, ImportArgs* args) {
  AddListOption(command, "--key",
                "Key columns, separated by commas (default: the table's key, or FILE/LINE)",
                &args->load.key)
      ->group(kWithPrefix);
  AddReaderOptions(command, &args->hints, kWithPrefix);
  AddChoiceOption(command, "--quoted-nulls",
                  R"(Whether a quoted cell can be NULL; with no, "" is the empty text)",
                  &args->load.cells.quoted_nulls)
      ->group(kWithPrefix);
  AddCellOptions(command, args);
  for (CLI::Option* option :
       {command
            ->add_option("--type", args->types,
                         "Declare a column's type, such as zip=text; may be repeated")
            ->type_name("COLUMN=TYPE")
            ->allow_extra_args(false),
        command->add_option("--name", args->name, "Name to use in keys instead of the file's name"),
        command->add_flag("--replace", args->load.replace,
                          "Delete an earlier file of the same name; with --key, the whole prefix"),
        command->add_flag("--dry-run", args->dry_run,
                          "Read the files, show the types, and count the keys that --replace would "
                          "delete; change nothing"),
        command->add_option("--bad-records", args->load.bad_records,
                            "Stop when more than this many records are rejected (default: 100)")})
    option->group(kWithPrefix);
}

}  // namespace

CLI::Option* AddDecimalMarkOption(CLI::App* command, std::optional<char>* mark,
                                  files::Hints* hints) {
  auto set = [mark, hints](const std::string& text) {
    *mark = text[0];
    hints->decimal_comma = text == ",";
  };
  auto check = [](const std::string& text) {
    return text == "," || text == "." ? "" : "it is " + text + ", but must be a comma or a point";
  };
  return command
      ->add_option_function<std::string>(
          "--decimal-mark", set,
          "Convert numbers such as 1.234,50 or 1,234.50, which have this mark")
      ->check(CLI::Validator(check, ""));
}

void AddReaderOptions(CLI::App* command, files::Hints* hints, const char* group) {
  auto set_delimiter = [hints](const std::string& text) {
    hints->delimiter = text == "tab" || text == "\\t" ? '\t' : text[0];
    if (hints->delimiter != '\t' &&
        (text.size() != 1 || text.find_first_of("\"\r\n") == 0 || !absl::ascii_isascii(text[0])))
      throw Failure{absl::InvalidArgumentError(
          "--delimiter " + Escape(text) +
          ": it must be tab, or one ASCII character other than a quote")};
  };
  auto add_choice = std::bind_front(AddChoiceOption, command);
  for (CLI::Option* option :
       {AddListOption(command, "--columns",
                      "Names of the columns in the file's order, separated by commas",
                      &hints->columns),
        command->add_option_function<std::string>("--delimiter", set_delimiter,
                                                  "One character, or tab"),
        add_choice("--header", "Whether the first row names the columns", &hints->header),
        add_choice("--quotes", "Whether fields may be quoted", &hints->quotes),
        add_choice("--backslashes", R"(Whether \" within quotes is a quote)", &hints->backslashes),
        add_choice("--trim", "Whether spaces around fields are dropped", &hints->trim),
        add_choice("--comments", "Whether rows that begin with # are skipped", &hints->comments),
        command->add_option("--line-end", hints->line_end, "Line terminator; lf also accepts CRLF")
            ->check(CLI::IsMember({"lf", "cr"})),
        command->add_option("--skip", hints->skip, "Number of lines to skip at the beginning"),
        command->add_flag("--ragged", hints->ragged,
                          "Accept rows with fewer fields than the header"),
        command->add_flag("--empty-rows", hints->empty_rows,
                          "Store rows whose fields are all empty"),
        command->add_option("--records", hints->records,
                            "The JSON field whose array holds the records, such as data.items")})
    option->group(group);
}

void AddTransferCommands(CLI::App& app, Context& context, int* exit_code) {
  auto args = std::make_shared<ImportArgs>();
  CLI::App* command =
      app.add_subcommand("import", "Import records from files: CSV, JSON, logs, or an export");
  command
      ->add_option("file", args->paths,
                   "Files or directories, also gzip, zstd or xz; - for standard input")
      ->required()
      ->type_name("FILES");
  command->add_option("--prefix", args->load.prefix,
                      "Prefix of the new keys; without it, the file must contain keys and values");
  command
      ->add_option(
          "--format", args->hints.format,
          "File format; value stores a whole file (default: detected; json without --prefix)")
      ->check(CLI::IsMember({"json", "raw", "csv", "tsv", "jsonl", "json-array", "text", "value"}));
  command->add_option("--encoding", args->hints.encoding, kEncodingHelp);
  command->add_flag("--resume", args->pairs.resume,
                    "Resume an interrupted import of keys and values; implies --no-atomic");
  command->add_flag("!--no-atomic", args->pairs.atomic,
                    "Store records as they are read, instead of all at one timestamp");
  command
      ->add_option("--window", args->pairs.window,
                   "With --no-atomic: maximum puts of keys and values in flight")
      ->check(CLI::Range(1, 16384))
      ->capture_default_str();
  AddRecordOptions(command, args.get());
  command->footer(
      std::string(kRecordFooter) +
      "\nA key expires at the time in its record; records that have already expired are skipped.\n"
      "Exit code 1: some records were rejected.");
  command->callback([&context, args, command, exit_code] {
    args->pairs.prefix = args->load.prefix = OrFail(context.Bytes(args->load.prefix));
    ImportInterruptNote interrupt_note;
    const std::string& format = args->hints.format;
    bool pairs = format == "json" || format == "raw";
    if (!args->hints.records.empty() && !format.empty() && !format.starts_with("json"))
      throw Failure{absl::InvalidArgumentError("--records is for JSON, not --format " + format)};
    if (!pairs && !args->load.prefix.empty()) {
      *exit_code = ImportRecords(context, *args);
      return;
    }
    if (!pairs && !format.empty())
      throw Failure{absl::InvalidArgumentError("--format " + format + " needs --prefix")};
    for (const CLI::Option* option : command->get_options()) {
      if (option->get_group() == kWithPrefix && option->count() > 0)
        throw Failure{absl::InvalidArgumentError(
            option->get_name() + " needs --prefix, and a --format other than json or raw")};
    }
    ImportPairFiles(context, *args);
  });
  AddExportCommand(app, context);
  AddTableCommands(app, context);
}

}  // namespace kvd::kvctl
