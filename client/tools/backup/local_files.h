// Writes and checks the files of a backup in a folder on this machine.
#pragma once

#include <atomic>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "proto/archive/frame_reader.h"

namespace kvd::backup {

// Each is durable when it returns. A manifest with a `data_key` is encrypted.
absl::StatusOr<Link> BeginLink(const Archive& archive, const Manifest& manifest);
absl::Status CompleteLink(Link* link);

// Appends to the file DATA.
class DataWriter {
 public:
  // `link` outlives it.
  explicit DataWriter(Link* link) : link_(link) {}
  ~DataWriter();
  DataWriter(const DataWriter&) = delete;
  DataWriter& operator=(const DataWriter&) = delete;

  // Continues after the bytes that the manifest counts.
  absl::Status Open();
  // Counts the rows in the manifest, in memory. After an error nothing may be appended.
  absl::Status Append(const PackedRows& packed);
  // Makes the file durable, and then the manifest.
  absl::Status Checkpoint();

 private:
  Link* const link_;
  int fd_ = -1;
};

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
