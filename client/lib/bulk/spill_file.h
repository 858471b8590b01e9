// Append-only temporary storage: in memory while it is small, then in a file without a name.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"

namespace kvd::client {

// Used by one thread at a time.
class SpillFile {
 public:
  // At most `buffer_bytes` stay in memory. An empty `directory`: $TMPDIR, /var/tmp or /tmp.
  SpillFile(std::string directory, size_t buffer_bytes)
      : directory_(std::move(directory)), buffer_bytes_(buffer_bytes) {}
  ~SpillFile();
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  // Errors name the directory.
  absl::Status Append(std::string_view bytes);
  // Requires: the bytes were appended by one call.
  absl::Status Read(uint64_t offset, size_t size, std::string* out) const;
  uint64_t size() const { return written_ + buffer_.size(); }

 private:
  absl::Status Open();
  absl::Status Error(int number) const;

  std::string directory_;
  const size_t buffer_bytes_;
  int fd_ = -1;
  uint64_t written_ = 0;
  std::string buffer_;  // follows the written bytes
};

}  // namespace kvd::client
