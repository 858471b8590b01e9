// Advisory locks on a directory of backups, held until the object is destroyed.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

namespace kvd::backup {

class FileLock {
 public:
  // Called once, with the cause, before a factory waits for another process.
  using OnWait = std::function<void(const std::string&)>;

  // Excludes other writers, by the file LOCK.
  static absl::StatusOr<FileLock> ForWriting(const std::string& directory, const OnWait& on_wait);
  // A reader and a remover exclude each other. These two lock the directory itself, which may be
  // read-only; on a file system that can't lock directories they have no effect.
  static FileLock ForReading(const std::string& directory, const OnWait& on_wait);
  static FileLock ForRemoving(const std::string& directory, const OnWait& on_wait);

  FileLock(FileLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  FileLock& operator=(FileLock&&) = delete;
  ~FileLock();

 private:
  explicit FileLock(int fd) : fd_(fd) {}
  // `operation` is that of flock. False, with errno, if it fails.
  bool Acquire(int operation, const std::string& cause, const OnWait& on_wait) const;

  int fd_;
};

}  // namespace kvd::backup
