#include "client/tools/backup/directory/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

#include "proto/foundation/runtime/durable_file.h"

namespace kvd::backup {

FileLock::~FileLock() {
  if (fd_ >= 0) close(fd_);
}

bool FileLock::Acquire(int operation, const std::string& cause, const OnWait& on_wait) const {
  if (fd_ < 0) return false;
  if (flock(fd_, operation | LOCK_NB) == 0) return true;
  if (errno != EWOULDBLOCK) return false;
  on_wait("waiting for " + cause);
  return flock(fd_, operation) == 0;
}

absl::StatusOr<FileLock> FileLock::ForWriting(const std::string& directory, const OnWait& on_wait) {
  std::string path = directory + "/LOCK";
  std::string cause = "another backup create or prune, which holds " + path;
  FileLock lock(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock.Acquire(LOCK_EX, cause, on_wait)) return FileError(directory);
  return lock;
}

FileLock FileLock::ForReading(const std::string& directory, const OnWait& on_wait) {
  FileLock lock(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  lock.Acquire(LOCK_SH, "a prune of " + directory, on_wait);
  return lock;
}

FileLock FileLock::ForRemoving(const std::string& directory, const OnWait& on_wait) {
  FileLock lock(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  lock.Acquire(LOCK_EX, "a restore or prune of " + directory, on_wait);
  return lock;
}

}  // namespace kvd::backup
