#include "client/tools/backup/restore_tables.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/archive/frame_reader.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup {
namespace {

TableCatalog BackupCatalog(const RestoreOptions& options) {
  DescriptorRows rows;
  for (const Row& row : options.metadata) {
    if (!row.key().starts_with(kDescriptorPrefix)) continue;
    if (!PrefixRange(std::string(TableOfKey(row.key()))).Overlaps(options.range)) continue;
    rows.erase(row.key());
    if (!row.deleted()) rows[row.key()] = row.version().value();
  }
  return DecodeCatalog(rows);
}

// Rows that a later backup of the chain has deleted count too: a restore writes them for a while.
absl::StatusOr<bool> BackupHasRows(const std::vector<Link>& chain, uint64_t at,
                                   const KeyRange& range) {
  for (const Link& link : chain) {
    absl::Status read = ReadRows(link, [&](Row& row) {
      bool found = !row.deleted() && row.version().version() <= at && range.Contains(row.key());
      return found ? absl::AlreadyExistsError("") : absl::OkStatus();
    });
    if (absl::IsAlreadyExists(read)) return true;
    if (!read.ok()) return read;
  }
  return false;
}

// Visits the rows that are live at `at`. If the incremental backups change very many keys of the
// range, it also visits versions that these have replaced.
absl::Status VisitBackupRows(const std::vector<Link>& chain, uint64_t at, const KeyRange& range,
                             const tables::TransferSource::RowVisitor& visit) {
  constexpr size_t kTrackedKeysMax = 1'000'000;
  std::map<std::string, uint64_t> newest;
  auto selected = [&](const Row& row) {
    return range.Contains(row.key()) && row.version().version() <= at;
  };
  absl::Status status;
  for (const Link& link : chain) {
    if (link.full()) continue;
    status.Update(ReadRows(link, [&](Row& row) {
      if (selected(row) && (newest.size() < kTrackedKeysMax || newest.contains(row.key())))
        newest[row.key()] = row.version().version();
      return absl::OkStatus();
    }));
  }
  for (const Link& link : chain) {
    status.Update(ReadRows(link, [&](Row& row) {
      auto known = newest.find(row.key());
      bool replaced = known != newest.end() && known->second > row.version().version();
      if (selected(row) && !row.deleted() && !replaced) visit(row.key(), row.version().value());
      return absl::OkStatus();
    }));
  }
  return status;
}

std::string RestoreOperationName(const KeyRange& range) {
  if (range == KeyRange()) return "restore of all keys";
  if (range == PrefixRange(range.start)) return "restore of " + Printable(range.start);
  return absl::StrCat("restore of ", Printable(range.start), " to ", Printable(range.end));
}

// A restore that was unfinished when the backup was made must stay marked. Under its own name, the
// end of this restore would remove its mark.
absl::Status KeepUnfinishedRestores(const RestoreOptions& options, TableCatalog& catalog) {
  constexpr char kSuffix[] = " (unfinished in a backup)";
  for (auto& [prefix, descriptor] : catalog) {
    for (std::string operation : std::exchange(descriptor.pending, {})) {
      if (operation.starts_with("restore of ") && !operation.ends_with(kSuffix)) {
        if (!options.accept_unfinished) {
          return absl::FailedPreconditionError(absl::StrCat(
              "this backup was made while the ", operation,
              " was unfinished, so it may lack keys; nothing was changed. Select an earlier backup "
              "with --at, or this one with --at ",
              options.at));
        }
        operation += kSuffix;
      }
      descriptor.pending.insert(std::move(operation));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status RestoredTables::Plan(const std::vector<Link>& chain) {
  if (PrefixRange(".kvd").Contains(options_.range)) return absl::OkStatus();
  TableCatalog catalog = BackupCatalog(options_);
  absl::Status usable = KeepUnfinishedRestores(options_, catalog);
  if (!usable.ok()) return usable;
  auto has_rows = [&chain, at = options_.at](const KeyRange& range) {
    return BackupHasRows(chain, at, range);
  };
  transfer_.emplace(client_, tables::TransferSource{
                                 RestoreOperationName(options_.range), options_.range,
                                 std::move(catalog), /*replaces=*/true, has_rows,
                                 std::bind_front(VisitBackupRows, std::cref(chain), options_.at)});
  return transfer_->Plan();
}

absl::Status RestoredTables::DeleteRows() {
  const KeyRange& range = options_.range;
  for (const KeyRange& rows : transfer_ ? Without(range, DescriptorKeys({})) : std::vector{range}) {
    absl::Status deleted = client_->DeleteRange(rows.start, rows.end).status();
    if (!deleted.ok()) return deleted;
  }
  return absl::OkStatus();
}

// With --replace, tables outside the range keep the cluster's descriptors. Without it the range is
// empty, as after the loss of its group, and gets back all descriptors whose keys it had.
bool RestoredTables::Handles(const std::string& key) const {
  return transfer_ && key.starts_with(kDescriptorPrefix) &&
         (options_.replace || transfer_->Changes(std::string(TableOfKey(key))));
}

}  // namespace kvd::backup
