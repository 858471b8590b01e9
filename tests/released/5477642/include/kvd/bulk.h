// Bulk changes: writes and range deletes of any size that take effect at one timestamp.
//
//   auto bulk = kvd::Bulk::Connect({.addresses = {"127.0.0.1:7480"}});
//   auto writer = (*bulk)->NewWriter({.ranges = {{"prices/", "prices0", /*replace=*/true}}});
//   (*writer)->Put("prices/nail", "3");
//   (*writer)->Put("prices/hammer", "1200");
//   auto result = (*writer)->Commit();
//
// Readers see the previous data until the commit. Rows may be added in any order: the writer sorts
// them in bounded memory, with a temporary file, and sends them during Commit.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/client.h"

namespace kvd {

// The keys [start, end). An empty end: to the last key.
struct BulkRange {
  std::string start;
  std::string end;
  // Delete all keys of the range that the change does not write. Otherwise they are kept.
  bool replace = false;
};

struct BulkRow {
  std::string_view key;
  std::string_view value;
  bool deletes = false;
  // At most one of these is set; 0: the key does not expire.
  std::chrono::milliseconds ttl{0};  // from the time at which the change is opened
  uint64_t expires_at_ms = 0;        // Unix time on the cluster's clock
};

struct BulkProgress {
  uint64_t change_id = 0;  // as in the list of operations
  uint64_t round = 0;      // from 1; all rows are sent again in a new round
  uint64_t rows_sent = 0;  // in this round
  uint64_t rows = 0;       // added, including those with a duplicate key
  bool committing = false;
};

// The treatment of rows with the same key.
enum class BulkDuplicates {
  kRefuse,    // the change fails with INVALID_ARGUMENT, which names the key
  kLastWins,  // the row that was added last counts
};

struct BulkOptions {
  // 1 to 64 ranges without overlaps, in any order. May be left to BulkWriter::SetRanges.
  std::vector<BulkRange> ranges;
  BulkDuplicates duplicates = BulkDuplicates::kRefuse;
  // For the list of operations: at most 32 lowercase letters and hyphens. Empty: "bulk-write".
  std::string kind;
  // For the list of operations; cut to 256 bytes.
  std::string description;
  // NewWriter opens the change, and other writes to the ranges wait until it ends. The rows can
  // therefore depend on reads at BulkWriter::opened(). See IsBulkStale.
  bool exclusive = false;

  // For sorting: 64 KiB to 4 GiB.
  size_t memory_bytes = size_t{64} << 20;
  // Holds the compressed rows if they exceed a sixteenth of the memory. The file has no name, so it
  // disappears with the process. Empty: $TMPDIR, or else /var/tmp or /tmp.
  std::string temporary_directory;

  // How long a request is repeated while stores or the controller are unavailable.
  std::chrono::milliseconds retry_timeout = std::chrono::minutes(1);
  // How long to wait while another bulk change is open in one of the ranges; then ABORTED.
  std::chrono::milliseconds conflict_timeout = std::chrono::minutes(1);
  // Setting the flag has the effect of BulkWriter::Cancel; a signal handler may do it. It must
  // outlive the writer.
  const std::atomic<bool>* cancel = nullptr;
  // Called by Commit, on its thread, after each request.
  std::function<void(const BulkProgress&)> progress;
  // Called once if the writer has waited a second for another bulk change, with the refusal.
  std::function<void(const absl::Status&)> waiting;
  // Called by Commit when all rows of a round are staged. No other bulk change can write the
  // ranges between this call and the commit. An error cancels the change and is Commit's result.
  std::function<absl::Status()> before_commit;
};

struct BulkResult {
  // Of all versions that the change has written. A read at `timestamp` - 1 sees the old data.
  uint64_t timestamp = 0;
  uint64_t rows = 0;        // puts and deletes, one for each key
  uint64_t duplicates = 0;  // rows that a later row has overridden
  // How long the cluster keeps the history before the change, unless disk space is low.
  std::chrono::seconds undo_window{0};
};

// One change. Used by one thread at a time, except for Cancel. After an error in adding a row,
// Commit fails with that error, so a change is never committed in part.
class BulkWriter {
 public:
  // Cancels the change unless it is committed.
  virtual ~BulkWriter() = default;

  // Copies the row. INVALID_ARGUMENT if it exceeds a limit or is outside the ranges.
  virtual absl::Status Add(const BulkRow& row) = 0;
  absl::Status Put(std::string_view key, std::string_view value,
                   std::chrono::milliseconds ttl = {}) {
    return Add({key, value, false, ttl, 0});
  }
  absl::Status Delete(std::string_view key) { return Add({key, {}, true, {}, 0}); }

  // Replaces BulkOptions::ranges, for ranges that depend on the rows. FAILED_PRECONDITION if the
  // change is exclusive.
  virtual absl::Status SetRanges(std::vector<BulkRange> ranges) = 0;
  // Up to `parts` - 1 ascending keys that divide the rows so far into parts of similar size.
  virtual std::vector<std::string> SplitKeys(size_t parts) const = 0;
  // Visits the rows in key order until `visit` fails. No row can be added afterwards. It also
  // works after a failed Commit, so that a program can write the rows in another way.
  virtual absl::Status ForEachRow(const std::function<absl::Status(const BulkRow&)>& visit) = 0;

  // For an exclusive change, the timestamp to read at: no other write to the ranges lies between it
  // and the commit. Otherwise 0.
  virtual uint64_t opened() const = 0;

  // Sends the rows and publishes them; call it once. After an error nothing has changed, unless
  // IsOutcomeUnknown holds: then the change takes effect either entirely or not at all.
  virtual absl::StatusOr<BulkResult> Commit() = 0;
  // Makes Add and Commit fail with CANCELLED, unless the commit is already decided. Does not block.
  // Thread-safe.
  virtual void Cancel() = 0;
};

// A connection for bulk changes. Thread-safe. Its writers may outlive it.
class Bulk {
 public:
  // As Client::Connect and Client::ConnectAs.
  static absl::StatusOr<std::unique_ptr<Bulk>> Connect(const ClientOptions& options);
  static absl::StatusOr<std::unique_ptr<Bulk>> ConnectAs(const Credentials& credentials,
                                                         const ClientOptions& options);
  virtual ~Bulk() = default;

  // UNIMPLEMENTED if the cluster's version is below 9.
  virtual absl::Status CheckSupported() = 0;
  // Fails as CheckSupported does, so a program can fall back before it has consumed any input.
  virtual absl::StatusOr<std::unique_ptr<BulkWriter>> NewWriter(BulkOptions options) = 0;
  // Deletes [start, end) atomically, in a time that does not depend on the number of keys.
  // `options.ranges` is ignored. Errors are those of NewWriter and Commit.
  virtual absl::StatusOr<BulkResult> DeleteRange(std::string_view start, std::string_view end,
                                                 BulkOptions options = {}) = 0;
};

// Whether an exclusive change was cancelled (ABORTED) because a shard has moved, so that reads at
// opened() may be out of date. Nothing has changed: start again with a new writer.
bool IsBulkStale(const absl::Status& status);

}  // namespace kvd
