// Loaded into a store before all else, makes its state lie on a slow disk: a read of a sorted file
// takes SLOW_DISK_US microseconds, unless it goes on where the last one of that file ended: systems
// read ahead then, and compactions rely on it. Asked for without waiting, the system has nothing of
// these files in memory. Allocates nothing.
#include <errno.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <iterator>

namespace {

// A sorted file of the state, not of the Raft log.
bool IsSlow(int fd) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  char path[512] = {};
  int before = errno;
  ssize_t length = readlink(link, path, sizeof path - 1);
  errno = before;
  return length > 4 && strcmp(path + length - 4, ".sst") == 0 && strstr(path, "/data/") != nullptr;
}

// Whether the read goes on where the last one of the file ended.
bool IsNext(int fd, off64_t at, size_t bytes) {
  static std::atomic<off64_t> ends[4096];
  off64_t end = at + static_cast<off64_t>(bytes);
  return ends[static_cast<size_t>(fd) % std::size(ends)].exchange(end) == at && at != 0;
}

ssize_t Read(int fd, void* buffer, size_t bytes, off64_t at) {
  static const useconds_t latency = [] {
    const char* text = getenv("SLOW_DISK_US");
    return text == nullptr ? 0 : static_cast<useconds_t>(atoi(text));
  }();
  if (latency > 0 && IsSlow(fd) && !IsNext(fd, at, bytes)) usleep(latency);
  return syscall(SYS_pread64, fd, buffer, bytes, at);
}

}  // namespace

extern "C" {

ssize_t pread(int fd, void* buffer, size_t bytes, off_t at) { return Read(fd, buffer, bytes, at); }
ssize_t pread64(int fd, void* buffer, size_t bytes, off64_t at) {
  return Read(fd, buffer, bytes, at);
}

// Asked for without waiting, what has to come from the disk is not there.
ssize_t preadv2(int fd, const iovec* parts, int count, off_t at, int flags) {
  if ((flags & RWF_NOWAIT) == 0 || !IsSlow(fd))
    return syscall(SYS_preadv2, fd, parts, count, at, 0L, flags);
  errno = EAGAIN;
  return -1;
}

}  // extern "C"
