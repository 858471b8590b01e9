// Imports keys and values as export writes them. Stops at the first bad line. The import is either
// atomic or resumable.
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/atomic_import.h"
#include "client/kvctl/transfer/import_interrupt.h"
#include "client/kvctl/transfer/importer.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/file_import/seen_keys.h"
#include "client/tools/tables/table_transfer.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {
namespace {

// Without its line feed. False at the end, and for a line that an error has cut off.
bool ReadPairLine(files::Bytes* in, std::string* line) {
  line->clear();
  for (std::string_view next; !(next = in->Peek(1)).empty();) {
    size_t end = next.find('\n');
    line->append(next.substr(0, end));
    in->Skip(end == next.npos ? next.size() : end + 1);
    if (end != next.npos) return true;
  }
  return !line->empty() && in->status().ok();
}

class FileImport {
 public:
  FileImport(Context& context, const PairImport& args)
      : context_(context),
        args_(args),
        from_input_(args.file == "-"),
        state_(args.file + ".kvctl-import"),
        client_(OrFail(context.client())),
        importer_(client_, args.window),
        time_(client_) {}

  void Run(files::Bytes* text) {
    if (args_.resume && from_input_)
      throw Failure{absl::InvalidArgumentError("--resume: standard input cannot be resumed")};
    std::error_code ignored;
    TransferProgress progress("imported",
                              from_input_ ? 0 : std::filesystem::file_size(args_.file, ignored));
    absl::Status status = ChooseMode();
    if (status.ok()) status = Send(text, &progress);
    absl::Status sent = importer_.Wait();
    if (!sent.ok()) status = WithPrefix(sent, args_.file, ":");
    if (atomic_) {
      progress.Clear();
      status = atomic_->Finish(status);
      if (!status.ok()) records_ = 0;
    } else {
      if (status.ok() && tables_) status = tables_->Finish();
      records_ = importer_.acknowledged();
    }
    if (status.ok()) records_ += descriptors_;
    progress.Done(records_, records_ == 0 ? 0 : bytes_);
    uint64_t repeats = atomic_ ? atomic_->repeated_keys() : seen_.repeats();
    if (sent.ok() && records_ > 0 && repeats > 0)
      std::cerr << repeats << " records repeat a key: " << records_ - repeats
                << " keys are stored\n";
    if (expired_ > 0) std::cerr << "skipped " << expired_ << " records that have expired\n";
    if (blank_ > 0) std::cerr << "skipped " << blank_ << " blank lines\n";
    if (!status.ok()) Fail(status);
    std::filesystem::remove(state_, ignored);
    if (context_.json()) {
      std::cout << "{\"imported\": " << records_ << ", \"expired\": " << expired_ << "}\n";
    }
    touched_.WarnIfMarked(context_);
    if (atomic_) atomic_->PrintUndo(args_.prefix + exported_prefix_);
  }

 private:
  absl::Status ChooseMode() {
    if (args_.atomic && !args_.resume) {
      auto opened = AtomicImport::Open(context_, args_.file);
      if (!opened.ok()) return opened.status();
      atomic_ = *std::move(opened);
    }
    if (!atomic_) ImportInterruptNote::BeginPairs();
    return absl::OkStatus();
  }

  // The number of lines that need not be sent again.
  uint64_t Skipped() const {
    uint64_t lines = 0;
    if (args_.resume) std::ifstream(state_) >> lines;
    return lines;
  }

  absl::Status Send(files::Bytes* in, TransferProgress* progress) {
    constexpr uint64_t kRecordsPerNote = 10'000;
    RecordFormat format = args_.format == "json" ? RecordFormat::kJson : RecordFormat::kRaw;
    uint64_t skip = Skipped();
    for (std::string text; ReadPairLine(in, &text); ++line_) {
      bytes_ += text.size() + 1;
      if (line_ == 0 && format == RecordFormat::kJson) {
        if (absl::Status begun = BeginTables(text); !begun.ok()) return begun;
      }
      if (line_ < skip) continue;
      if (text.empty() || text == "\r") {
        ++blank_;
        continue;
      }
      auto record = ParseRecord(format, text);
      if (!record.ok()) {
        return absl::InvalidArgumentError(
            absl::StrCat(args_.file, ":", line_ + 1, ": ", std::string(record.status().message())));
      }
      WarnOfIgnoredField(*record);
      record->key.insert(0, args_.prefix);
      if (IsTransferredDescriptor(record->key)) {
        ++descriptors_;
        continue;
      }
      bool more = true;
      absl::Status status = Put(*record, &more);
      if (!status.ok() || !more) return status;
      progress->Show(records_, bytes_);
      if (!atomic_ && !from_input_ && records_ % kRecordsPerNote == 0) NoteProgress();
    }
    if (in->status().ok()) return absl::OkStatus();
    read_error_ = true;
    return absl::UnavailableError(absl::StrCat(from_input_ ? "standard input" : args_.file,
                                               " cannot be read: ", in->status().message()));
  }

  void WarnOfIgnoredField(const TransferRecord& record) {
    if (record.ignored_field.empty() || std::exchange(warned_of_field_, true)) return;
    std::cerr << "kvctl: warning: " << Escape(args_.file) << ":" << line_ + 1 << ": the field "
              << Escape(record.ignored_field)
              << " is not stored; --format jsonl stores whole lines\n";
  }

  // The first record of an export lists the descriptors of its rows.
  absl::Status BeginTables(const std::string& first_line) {
    std::optional<ExportNote> note = ParseNote(first_line);
    if (note) exported_prefix_ = note->prefix;
    if (!note || note->tables.empty()) return absl::OkStatus();
    KeyRange range = PrefixRange(args_.prefix + note->prefix);
    DescriptorRows rows;
    for (const auto& [prefix, table] : note->tables) {
      rows[DescriptorKey(args_.prefix + prefix)] = table.descriptor;
      rows[TypesKey(args_.prefix + prefix)] = table.types;
    }
    exported_ = DecodeCatalog(rows);
    tables_.emplace(
        client_, tables::TransferSource{"import of an export of " + Printable(note->prefix), range,
                                        exported_});
    absl::Status status = tables_->Plan();
    if (status.ok())
      status = atomic_ ? tables_->Record(&atomic_->change().edits()) : tables_->Begin();
    if (!absl::IsPermissionDenied(status)) return status;
    // Stores of earlier versions ask for a grant on the descriptors' own keys.
    std::cerr << "kvctl: warning: " << status.message() << "\n";
    tables_.reset();
    return absl::OkStatus();
  }

  bool IsTransferredDescriptor(const std::string& key) const {
    return tables_ && key.starts_with(kDescriptorPrefix) &&
           exported_.contains(std::string(TableOfKey(key)));
  }

  // One that has expired is left out. `more` is false once a put has failed.
  absl::Status Put(const TransferRecord& record, bool* more) {
    std::chrono::milliseconds ttl(0);
    if (record.expires_ms != 0) {
      auto now = time_.Millis(record.key);
      if (!now.ok()) return now.status();
      if (record.expires_ms <= *now) {
        ++expired_;
        return absl::OkStatus();
      }
      ttl = std::chrono::milliseconds(record.expires_ms - *now);
    }
    touched_.AddKey(record.key);
    if (atomic_) return Collect(record);
    *more = importer_.Put(line_, record, ttl);
    if (*more) ++records_;
    seen_.Add(record.key);
    return absl::OkStatus();
  }

  absl::Status Collect(const TransferRecord& record) {
    absl::Status status = atomic_->change().Put(record.key, record.value, record.expires_ms);
    if (!status.ok()) {
      return WithPrefix(status, args_.file, ":", line_ + 1, ": key ", Printable(record.key), ": ");
    }
    ++records_;
    return status;
  }

  // Where --resume goes on. Whether it could be written.
  bool NoteProgress() {
    std::ofstream state(state_, std::ios::trunc);
    state << importer_.AcknowledgedBefore(line_) << "\n" << std::flush;
    return state.good();
  }

  [[noreturn]] void Fail(const absl::Status& status) {
    std::string message(status.message());
    // Of a directory, say, there is nothing to go on with.
    if (line_ == 0 && exported_.empty() && args_.prefix.empty() && args_.format == "json")
      message += "; CSV, logs, other JSON and folders need --prefix";
    if (!atomic_ && !from_input_ && line_ > 0) {
      std::vector<std::string> words = {"import", "--resume"};
      if (args_.format != "json") words.insert(words.end(), {"--format", args_.format});
      if (!args_.prefix.empty())
        words.insert(words.end(), {"--hex", "--prefix", absl::BytesToHexString(args_.prefix)});
      words.push_back(args_.file);
      absl::StrAppend(
          &message,
          NoteProgress()
              ? absl::StrCat("; after correcting that, resume with: ", context_.Command(words))
              : absl::StrCat("; ", state_, " cannot be written: ", std::strerror(errno),
                             "; import the file again"));
    }
    if (atomic_ && IsOutcomeUnknown(status)) throw Failure{status};
    throw Failure{WithMessage(status, message), read_error_ ? kFileFailed : 0};
  }

  Context& context_;
  const PairImport& args_;
  const bool from_input_;
  const std::string state_;
  Client* const client_;
  std::unique_ptr<AtomicImport> atomic_;  // null: `importer_` writes the records
  Importer importer_;
  files::SeenKeys seen_;
  TouchedCollections touched_;
  ClusterTime time_;
  std::string exported_prefix_;
  TableCatalog exported_;
  std::optional<tables::TableTransfer> tables_;
  uint64_t descriptors_ = 0;  // records that `tables_` stores
  uint64_t line_ = 0;         // from 0
  uint64_t bytes_ = 0;
  uint64_t records_ = 0;
  uint64_t expired_ = 0;
  uint64_t blank_ = 0;  // lines
  bool read_error_ = false;
  bool warned_of_field_ = false;
};

}  // namespace

void ImportPairs(Context& context, const PairImport& args, files::Bytes* text) {
  FileImport(context, args).Run(text);
}

}  // namespace kvd::kvctl
