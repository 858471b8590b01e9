// Returns a key range to its state at an earlier timestamp, by writing the difference as new
// versions: docs/guides/bulk-changes.md.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "client/tools/history/undo_rows.h"

namespace kvd::history {

struct UndoOptions {
  KeyRange range;
  uint64_t to = 0;       // a timestamp
  uint64_t until = 0;    // reverts only the writes up to this timestamp; 0: all
  bool dry_run = false;  // only counts
  // As BulkOptions::cancel. It has no effect once a key is written.
  const std::atomic<bool>* cancel = nullptr;
};

struct UndoResult {
  UndoCounts counts;
  uint64_t descriptors = 0;        // of tables outside the range: written or deleted
  uint64_t first_write = 0;        // the lowest timestamp that the undo wrote at; 0: none
  bool single_change = false;      // all writes have that timestamp
  std::chrono::seconds window{0};  // as BulkResult::undo_window
};

// One exclusive bulk change writes the keys and their table descriptors. Keys of etcd's API and
// keys with leases follow in ordinary writes. OUT_OF_RANGE if the history at `to` is not retained.
absl::StatusOr<UndoResult> Undo(Client* client, Bulk* bulk, client::AnyStore* stores,
                                const UndoOptions& options);

}  // namespace kvd::history
