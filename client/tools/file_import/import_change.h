// The rows, range deletes and descriptors of an import, collected for one bulk change. Used by one
// thread.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "client/tools/tables/pending_edits.h"
#include "kvd/bulk.h"

namespace kvd::files {

class ImportChange {
 public:
  // A change has at most 64 ranges, and each replaced file adds up to two.
  static constexpr size_t kReplacedFilesMax = 29;

  // Fails as Bulk::NewWriter does. Sets the options' duplicates and before_commit. `client`
  // outlives the change.
  static absl::StatusOr<std::unique_ptr<ImportChange>> Open(Client* client, Bulk* bulk,
                                                            BulkOptions options);
  explicit ImportChange(Client* client) : edits_(client) {}

  // Of rows with the same key, the last one counts. `expires_at_ms` is Unix time; 0: never.
  absl::Status Put(std::string_view key, std::string_view value, uint64_t expires_at_ms = 0);
  // Adds the descriptors and sets the writer's ranges. Call it once, after the last row.
  absl::Status Seal();
  // After a commit has failed with edits().has_stale_types(): moves the rows to a new writer, which
  // must be sealed again. Requires: no row that Put has added is a descriptor.
  absl::Status Reopen(Bulk* bulk);

  tables::PendingEdits& edits() { return edits_; }
  BulkWriter& writer() { return *writer_; }
  // Whether there is nothing to write or delete.
  bool empty() const { return rows_ == 0 && edits_.replaced().empty(); }
  uint64_t rows() const { return rows_; }
  // Rows with a repeated key that Reopen has dropped.
  uint64_t dropped_rows() const { return dropped_rows_; }
  uint64_t bytes() const { return bytes_; }
  // Whether a key is in etcd's keyspace, or is a system key other than a descriptor.
  bool has_reserved_keys() const { return has_reserved_keys_; }
  // The smallest range with all rows and range deletes. Descriptors count only if there are none.
  KeyRange Extent() const;

 private:
  // The ranges of a change must not span the reserved keys that lie between these regions.
  enum Region { kBeforeEtcd, kBeforeSystem, kDescriptors, kAfterSystem, kRegions };
  struct Span {
    std::string first;  // empty: the region has no rows
    std::string last;
  };

  absl::Status Add(const BulkRow& row);

  tables::PendingEdits edits_;
  BulkOptions options_;
  std::unique_ptr<BulkWriter> writer_;
  std::array<Span, kRegions> spans_;
  uint64_t rows_ = 0;
  uint64_t dropped_rows_ = 0;
  uint64_t bytes_ = 0;
  bool has_reserved_keys_ = false;
};

// Whether the range has keys for which ImportChange::has_reserved_keys holds, or descriptors.
bool OverlapsReservedKeys(const KeyRange& range);

}  // namespace kvd::files
