// A snapshot file, read in pieces so that its size does not matter.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace kvd::etcd_import {

class InputFile {
 public:
  static constexpr size_t kChecksumBytes = 32;

  // FAILED_PRECONDITION: a running etcd has locked the file, and changes it.
  static absl::StatusOr<std::unique_ptr<InputFile>> Open(const std::string& path);
  ~InputFile();
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;

  // DATA_LOSS if the file ends before the last of these bytes.
  absl::StatusOr<std::string> Read(uint64_t offset, uint64_t bytes) const;
  // Whether the file ends with the SHA-256 of all bytes before it. DATA_LOSS if not.
  absl::Status VerifyChecksum() const;
  // DATA_LOSS with the file's name.
  absl::Status Damaged(const std::string& why) const;

  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }

 private:
  InputFile(std::string path, int fd) : path_(std::move(path)), fd_(fd) {}

  const std::string path_;
  const int fd_;
  uint64_t size_ = 0;
};

// The number in the first `bytes` bytes of `text`. Requires: they are there, and at most 8.
uint64_t BigEndian(std::string_view text, size_t bytes);

}  // namespace kvd::etcd_import
