// export: a key range to a file, as of one timestamp.
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/discarded_keys.h"
#include "client/kvctl/common/incomplete_tables.h"
#include "client/kvctl/common/views.h"
#include "client/kvctl/transfer/export_file.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/lib/kv/leased_rows.h"
#include "client/tools/backup/source.h"
#include "client/tools/tables/descriptors.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {
namespace {

struct ExportArgs {
  std::string file;
  std::string format = "json";
  std::string prefix;
  bool resume = false;
  bool verbatim = false;
  std::optional<uint64_t> discarded;
};

class Exporter {
 public:
  Exporter(Context& context, const ExportArgs& args)
      : context_(context),
        args_(args),
        format_(args.format == "json" ? RecordFormat::kJson : RecordFormat::kRaw),
        prefix_(OrFail(context.Bytes(args.prefix))),
        to_output_(args.file == "-"),
        file_(args.file, format_, prefix_) {}

  void Run() {
    if (args_.resume && to_output_)
      throw Failure{absl::InvalidArgumentError("--resume: standard output cannot be resumed")};
    if (args_.resume) OrFail(file_.Resume());
    const uint64_t kept = args_.discarded ? OpenDiscarded(context_, *args_.discarded).kept() : 0;
    // The file stays as it is until there is an answer.
    auto [scanner, more] = tables::ScanTable(OrFail(context_.client()), Options());
    if (!more && !scanner->status().ok()) Interrupt(scanner->status());
    if (more && format_ == RecordFormat::kJson && file_.timestamp() == 0)
      ReadTables(scanner->timestamp());
    if (!to_output_) OrFail(file_.Begin(scanner->timestamp()));
    for (; more; more = scanner->Next()) Add(*scanner);
    if (!scanner->status().ok()) Interrupt(scanner->status());
    absl::Status written = to_output_ ? absl::OkStatus() : file_.Finish();
    if (!written.ok()) Interrupt(written, kFileFailed);
    progress_.Done(records_, bytes_);
    if (kept != 0) {
      std::cerr << "kvctl: warning: an import overwrites later writes to the same keys, including "
                   "counters, queue items and the definitions of collections. At the primary, "
                   "kvctl diff --since "
                << kept << " lists those keys: remove their lines from the file first\n";
    }
    if (leased_ > 0) {
      std::cerr << leased_
                << " keys have a lease: their records expire at the time of the export, so import "
                   "skips them\n";
    }
    if (context_.json() && !to_output_) std::cout << "{\"exported\": " << records_ << "}\n";
  }

 private:
  ScanOptions Options() const {
    ScanOptions options;
    options.start = prefix_;
    options.end = PrefixEnd(prefix_);
    options.read.consistency = Consistency::kSnapshot;
    options.read.timestamp = args_.discarded.value_or(0);
    if (file_.timestamp() == 0) return options;
    options.start = file_.last_key() + '\0';
    options.read.timestamp = file_.timestamp();
    return options;
  }

  // The rows can be exported even while the group of the descriptors is down.
  void ReadTables(uint64_t at) {
    auto catalog = tables::ReadCatalog(OrFail(context_.client()), PrefixRange(prefix_), at);
    if (!catalog.ok()) {
      std::cerr << "kvctl: warning: the export has no table descriptors: "
                << catalog.status().message() << "\n";
      return;
    }
    WarnOfIncompleteTables(*catalog, "export");
    if (!catalog->empty()) WarnOfStaleViews(ListViews(context_, PrefixRange(prefix_)));
    for (const auto& [prefix, descriptor] : *catalog) {
      tables_[prefix] = {EncodeDescriptor(descriptor),
                         EncodeTable(prefix, descriptor)[TypesKey(prefix)].value_or("")};
    }
    file_.set_tables(tables_);
  }

  void Add(const Scanner& scanner) {
    const Value& value = scanner.value();
    TransferRecord record{scanner.key(), value.bytes, MillisOf(Timestamp(value.expires_at))};
    // A lease is not exported, and its holder will not keep the copy alive.
    if (client::IsLeased(scanner)) {
      record.expires_ms = MillisOf(Timestamp(scanner.timestamp()));
      ++leased_;
    }
    bytes_ += record.key.size() + record.value.size();
    if (to_output_) {
      ExportNote note{scanner.timestamp(), prefix_, std::exchange(tables_, {})};
      bool with_note = records_ == 0 && format_ == RecordFormat::kJson;
      std::cout << RecordText(format_, record, with_note ? &note : nullptr) << "\n";
    } else {
      absl::Status written = file_.Add(record);
      if (!written.ok()) Interrupt(written, kFileFailed);
    }
    progress_.Show(++records_, bytes_);
  }

  // Ends the export, and says how it goes on.
  [[noreturn]] void Interrupt(const absl::Status& status, int exit_code = 0) {
    std::string message(status.message());
    // The history that the timestamp is in has been given up.
    bool too_old = absl::IsOutOfRange(status) && file_.timestamp() != 0;
    if (too_old && !args_.discarded) {
      absl::StrAppend(
          &message, "; ", args_.file,
          " can no longer be completed at its timestamp: export again without --resume");
    } else if (!to_output_ && !args_.discarded && file_.Interrupt()) {
      absl::StrAppend(&message, "; to resume: ", GoOn());
    }
    progress_.Clear();
    throw Failure{WithMessage(status, message), exit_code};
  }

  std::string GoOn() const {
    std::vector<std::string> words = {"export", "--resume"};
    if (args_.format != "json") words.insert(words.end(), {"--format", args_.format});
    if (context_.hex) words.emplace_back("--hex");
    if (!args_.prefix.empty()) words.insert(words.end(), {"--prefix", args_.prefix});
    words.push_back(args_.file);
    return context_.Command(words);
  }

  Context& context_;
  const ExportArgs& args_;
  const RecordFormat format_;
  const std::string prefix_;
  const bool to_output_;
  ExportFile file_;
  std::map<std::string, ExportedTable> tables_;  // until the first record is written
  TransferProgress progress_{"exported", 0};
  uint64_t records_ = 0;
  uint64_t bytes_ = 0;
  uint64_t leased_ = 0;
};

void ExportAsRows(Context& context, const ExportArgs& args) {
  const std::string prefix = OrFail(context.Bytes(args.prefix));
  const RowExport rows{args.file, args.format, prefix, args.verbatim};
  ScanOptions scan{.start = prefix, .end = PrefixEnd(prefix)};
  try {
    ExportRows(context, rows, scan);
  } catch (const Failure& failure) {
    if (ReasonOf(failure.status) != ErrorReason::kReplaced) throw;
    // A replaced cluster refuses the reads that precede the output, but serves its last state.
    client::AnyStore stores = context.stores();
    scan.read = {.consistency = Consistency::kSnapshot,
                 .timestamp = OrFail(backup::LatestTimestamp(&stores, PrefixRange(prefix)))};
    ExportRows(context, rows, scan);
  }
}

}  // namespace

void AddExportCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<ExportArgs>();
  CLI::App* command =
      app.add_subcommand("export", "Write every key and value, at one timestamp, to a file");
  command->add_option("file", args->file, "The file; - for standard output")->required();
  command->add_option("--prefix", args->prefix, "Only keys that start with this");
  command
      ->add_option("--format", args->format,
                   "json, raw: keys and values; csv, jsonl, text: only the rows")
      ->check(CLI::IsMember({"json", "raw", "csv", "jsonl", "text"}))
      ->capture_default_str();
  CLI::Option* resume = command->add_flag(
      "--resume", args->resume, "Resume an interrupted export, at its original timestamp");
  command->add_flag(
      "--verbatim", args->verbatim,
      "In CSV, do not put ' before cells that a spreadsheet would evaluate as formulas");
  command
      ->add_option(
          "--discarded", args->discarded,
          "Export the keys that standby follow has discarded, by their version in standby status")
      ->excludes(resume);
  command->footer(kRecordFooter);
  command->callback([&context, args] {
    if (args->format == "json" || args->format == "raw") return Exporter(context, *args).Run();
    if (args->resume || args->discarded) {
      throw Failure{absl::InvalidArgumentError(
          absl::StrCat(args->resume ? "--resume" : "--discarded", " needs --format json or raw"))};
    }
    ExportAsRows(context, *args);
  });
}

}  // namespace kvd::kvctl
