// collection load.
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/input_files.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/file_import/collection_load.h"
#include "client/tools/file_import/paths.h"
#include "client/tools/file_import/record_json.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

struct LoadArgs {
  std::string name;
  std::string path;
  std::string id_field = "id";
  std::vector<std::string> types;
  std::optional<char> decimal_mark;
  files::Hints hints;
  bool replace = false;
};

void NoteOnLoadedFile(const LoadArgs& args, const std::string& note) {
  std::cerr << Escape(args.path) << ": " << note << "\n";
}

absl::Status AddLoadedRecords(const LoadArgs& args, files::RecordFile* file,
                              files::CollectionLoad* load) {
  files::FileRecord record;
  if (!file->Next(&record)) return file->status();
  auto converter =
      files::RecordJson::For(file->shape(), args.id_field,
                             OrFail(tables::ParseDeclarations(args.types)), args.decimal_mark);
  if (!converter.ok()) return converter.status();
  if (file->shape().kind == files::Shape::Kind::kTable && args.types.empty())
    NoteOnLoadedFile(args, "all cells are stored as strings; --type COLUMN=numeric stores numbers");
  TransferProgress progress("read", 0);
  std::set<const char*> doubts;
  uint64_t bytes = 0;
  absl::Status status;
  do {
    std::string place = absl::StrCat("line ", record.line);
    if (record.number != record.line) absl::StrAppend(&place, " (record ", record.number, ")");
    if (record.doubt != nullptr && doubts.insert(record.doubt).second)
      NoteOnLoadedFile(args, absl::StrCat(place, ": warning: ", record.doubt));
    auto converted = converter->Convert(record);
    status = converted.ok() ? load->Add(place, converted->id, converted->json)
                            : WithPrefix(converted.status(), place, ": ");
    if (converted.ok()) bytes += converted->json.size();
    if (load->records() % 256 == 0) progress.Show(load->records(), bytes);
  } while (status.ok() && file->Next(&record));
  progress.Clear();
  return status.ok() ? WithSuffix(file->status(), ", after line ", file->lines()) : status;
}

absl::Status ReadLoadedFile(const LoadArgs& args, files::CollectionLoad* load) {
  auto file = files::RecordFile::Open(args.path, OrFail(files::OpenBytes(args.path)), args.hints);
  if (!file.ok()) return file.status();
  NoteOnLoadedFile(args, Describe(file->shape()));
  for (const std::string& note : file->shape().notes) NoteOnLoadedFile(args, note);
  if (absl::Status added = AddLoadedRecords(args, &*file, load); !added.ok()) return added;
  for (const std::string& line : file->omissions().Describe()) NoteOnLoadedFile(args, line);
  // An empty input is often the result of a failed program.
  if (load->records() > 0 || !args.replace) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "it has no records; kvctl collection clear deletes all records");
}

absl::StatusOr<BulkResult> LoadFile(Context& context, const LoadArgs& args,
                                    files::CollectionLoad* load) {
  std::unique_ptr<Bulk> bulk = OrFail(context.bulk());
  if (absl::Status supported = bulk->CheckSupported(); !supported.ok()) return supported;
  if (absl::Status read = ReadLoadedFile(args, load); !read.ok())
    return WithPrefix(read, Escape(args.path), ": ");
  if (load->records() == 0) return BulkResult();
  Client* client = OrFail(context.client());
  const CancelOnSignal cancel;
  auto result = load->Commit(
      client, bulk.get(),
      {.description = args.path, .cancel = cancel.flag(), .waiting = backup::PrintWaiting});
  cancel.ExitIfInterrupted(result.status());
  return result;
}

void RunLoad(Context& context, const LoadArgs& args) {
  const collections::Keys keys(OrFail(context.Bytes(args.name)));
  OrFail(keys.CheckName());
  if (args.path == "-") StandardInput(context);  // refused in the shell
  files::CollectionLoad load(keys, args.replace, args.id_field);
  const absl::StatusOr<BulkResult> result = LoadFile(context, args, &load);
  if (IsOutcomeUnknown(result.status())) throw Failure{result.status()};
  if (!result.ok()) {
    // A unique violation is a refusal in the current state.
    const bool violates = absl::IsAlreadyExists(result.status());
    throw Failure{WithSuffix(result.status(), "; no record is stored"),
                  violates ? ExitCode(absl::FailedPreconditionError("")) : 0};
  }
  std::cout << (context.json() ? absl::StrCat("{\"loaded\": ", load.records(), "}\n")
                               : absl::StrCat("loaded ", load.records(), " records\n"));
  const KeyRange range = PrefixRange(keys.prefix());
  TouchedCollections(range).WarnIfMarked(context);
  PrintUndoHint(context, range, result->timestamp, result->undo_window, /*single_change=*/true);
}

}  // namespace

void AddLoadCommand(CLI::App* group, Context& context) {
  auto args = std::make_shared<LoadArgs>();
  CLI::App* command = group->add_subcommand(
      "load", "Store all records of a CSV or JSON file and their index entries atomically");
  command->add_option("name", args->name, "The collection")->required();
  command->add_option("file", args->path, "The file, also gzip, zstd or xz; - for standard input")
      ->required();
  command->add_option("--id", args->id_field, "The column or the field with each record's ID")
      ->type_name("FIELD")
      ->capture_default_str();
  command->add_flag("--replace", args->replace, "Delete all records that are not in the file");
  command
      ->add_option("--type", args->types,
                   "Store a column of CSV as bigint, numeric, boolean or json; may be repeated")
      ->type_name("COLUMN=TYPE")
      ->allow_extra_args(false);
  AddDecimalMarkOption(command, &args->decimal_mark, &args->hints);
  command->add_option("--format", args->hints.format, "File format (default: detected)")
      ->check(CLI::IsMember({"csv", "tsv", "jsonl", "json-array"}));
  command->add_option("--encoding", args->hints.encoding, kEncodingHelp);
  AddReaderOptions(command, &args->hints, "Reading the file");
  command->footer(
      "A record replaces the one with the same ID. After the file is read, other writes to the\n"
      "collection wait until the load ends.");
  command->callback([&context, args] { RunLoad(context, *args); });
}

}  // namespace kvd::kvctl
