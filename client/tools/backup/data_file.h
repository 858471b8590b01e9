// The file DATA of a backup.
//
//   file  = frame*
//   frame = size (4 B) crc32c (4 B) BackupRows, compressed by zstd (size B)
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/tools/backup/catalog.h"

namespace kvd::backup {

using Rows = internal::v1::BackupRows;
using Row = v1::WatchEvent;

struct Frame {
  std::string bytes;  // empty if it has no rows
  uint64_t rows = 0;
  bool etcd_leases = false;  // a row has a lease of etcd's API
};
// DATA_LOSS if a value does not match its checksum. Pure.
absl::StatusOr<Frame> PackRows(const Rows& rows);

class DataWriter {
 public:
  // `link` outlives it.
  explicit DataWriter(Link* link) : link_(link) {}
  ~DataWriter();
  DataWriter(const DataWriter&) = delete;
  DataWriter& operator=(const DataWriter&) = delete;

  // Goes on behind the bytes that the manifest counts.
  absl::Status Open();
  // Counts the rows in the manifest, in memory. After an error nothing may be appended.
  absl::Status Append(const Frame& frame);
  // Makes the file durable, and then the manifest.
  absl::Status Checkpoint();

 private:
  Link* const link_;
  int fd_ = -1;
};

// Gives each row that the manifest counts to `take`, until that fails. No row of a damaged frame is
// given; frames that are missing or exchanged show only at the end. Both are DATA_LOSS.
absl::Status ReadRows(const Link& link, const std::function<absl::Status(Row&)>& take);
// Likewise, with all rows of a frame at a time.
absl::Status ReadFrames(const Link& link, const std::function<absl::Status(Rows&)>& take);
// Reads and checks all rows.
absl::Status VerifyRows(const Link& link);

// Checks data files against the size and checksum in their manifests, without decompressing them.
// A file that has passed is read again only after it was modified. One thread.
class DataChecker {
 public:
  // DATA_LOSS if a file of the chain is missing, truncated or corrupt.
  absl::Status Check(const std::vector<Link>& chain);
  // As VerifyRows.
  absl::Status CheckRows(const Link& link);
  // Rises while a check makes progress. Thread-safe.
  uint64_t progress() const { return progress_; }

 private:
  std::atomic<uint64_t> progress_ = 0;
  std::map<std::string, std::filesystem::file_time_type> passed_;  // modification time by path
};

}  // namespace kvd::backup
