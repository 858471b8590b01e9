#include "client/kvctl/transfer/atomic_import.h"

#include <unistd.h>

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/transfer/import_interrupt.h"
#include "client/kvctl/transfer/importer.h"
#include "client/kvctl/transfer/presplit.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/rows/batch_writer.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

void ShowImportCommit(const BulkProgress& progress) {
  if (isatty(STDERR_FILENO) == 0) return;
  std::cerr << "\r"
            << (progress.committing
                    ? "committing"
                    : absl::StrCat("sent ", progress.rows_sent, " of ", progress.rows, " records"))
            << "\x1b[K" << std::flush;
}

}  // namespace

absl::StatusOr<std::unique_ptr<AtomicImport>> AtomicImport::Open(Context& context,
                                                                 const std::string& source) {
  BulkOptions options;
  options.kind = "import";
  options.description = source;
  options.cancel = &ImportInterruptNote::cancelled();
  options.progress = ShowImportCommit;
  options.waiting = backup::PrintWaiting;
  // Imports into the same range take turns, however long each one takes.
  options.conflict_timeout = std::chrono::hours(1);
  auto change = files::ImportChange::Open(OrFail(context.client()), OrFail(context.bulk()).get(),
                                          std::move(options));
  if (absl::IsUnimplemented(change.status())) return nullptr;
  if (!change.ok()) return change.status();
  auto import = std::make_unique<AtomicImport>(context);
  import->change_ = *std::move(change);
  return import;
}

absl::Status AtomicImport::Finish(const absl::Status& input) {
  absl::Status status = input.ok() ? Commit() : input;
  if (status.ok()) return status;
  if (IsOutcomeUnknown(status)) return status;
  if (ImportInterruptNote::cancelled()) (void)std::raise(SIGINT);
  return WithSuffix(status, partial_ ? "; some records may be stored" : "; no record is stored");
}

absl::Status AtomicImport::Commit() {
  if (absl::Status sealed = change_->Seal(); !sealed.ok() || change_->empty()) return sealed;
  if (change_->has_reserved_keys()) return WriteSeparately("it has keys of etcd or of the system");
  ImportInterruptNote::SetCommitting(true);
  auto split_keys = [this](size_t parts) { return change_->writer().SplitKeys(parts); };
  Presplit(context_, {change_->Extent(), change_->bytes(), split_keys},
           ImportInterruptNote::cancelled());
  auto result = CommitWithCurrentTypes();
  ImportInterruptNote::SetCommitting(false);
  if (isatty(STDERR_FILENO) != 0) std::cerr << "\r\x1b[K";
  // The user may have permissions on all keys, but not on the range between them.
  if (absl::IsPermissionDenied(result.status()) && change_->edits().replaced().empty() &&
      change_->edits().descriptors().empty())
    return WriteSeparately(std::string(result.status().message()));
  if (!result.ok()) return result.status();
  ImportInterruptNote::BeginPairs();
  result_ = *result;
  return absl::OkStatus();
}

absl::StatusOr<BulkResult> AtomicImport::CommitWithCurrentTypes() {
  constexpr int kAttemptsMax = 10;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<BulkResult> result = change_->writer().Commit();
    if (!absl::IsAborted(result.status()) || !change_->edits().has_stale_types() ||
        attempt == kAttemptsMax)
      return result;
    auto bulk = context_.bulk();
    absl::Status status = bulk.ok() ? change_->Reopen(bulk->get()) : bulk.status();
    if (status.ok()) status = change_->Seal();
    if (!status.ok()) return status;
    if (change_->empty()) return BulkResult();
  }
}

absl::Status AtomicImport::WriteSeparately(std::string_view cause) {
  std::cerr << "note: this import is not atomic: " << cause << "\n";
  partial_ = true;
  ImportInterruptNote::BeginPairs();
  Client* client = OrFail(context_.client());
  backup::BatchWriter batches(client);
  ClusterTime time(client);
  uint64_t keys = 0;
  absl::Status status = change_->writer().ForEachRow([&](const BulkRow& row) {
    ++keys;
    std::string key(row.key);
    if (row.deletes) return batches.Add(Operation::Delete(key));
    std::chrono::milliseconds ttl(0);
    if (row.expires_at_ms != 0) {
      auto now = time.Millis(key);
      if (!now.ok() || *now >= row.expires_at_ms) return now.status();
      ttl = std::chrono::milliseconds(row.expires_at_ms - *now);
    }
    return batches.Add(Operation::Put(key, std::string(row.value)), ttl);
  });
  status.Update(batches.Flush());
  result_.duplicates = change_->rows() - keys;
  return status;
}

void AtomicImport::PrintUndo(const std::string& prefix) const {
  KeyRange extent = change_->Extent();
  bool covers = !prefix.empty() && (PrefixRange(prefix).Contains(extent) ||
                                    extent.start.starts_with(kDescriptorPrefix));
  // The range ends just after the last key. A space, unlike a zero byte, can be shown as text.
  if (extent.end.ends_with('\0') &&
      std::all_of(extent.end.begin(), extent.end.end() - 1, absl::ascii_isprint))
    extent.end.back() = ' ';
  PrintUndoHint(context_, covers ? PrefixRange(prefix) : extent, result_.timestamp,
                result_.undo_window, /*single_change=*/true);
}

}  // namespace kvd::kvctl
