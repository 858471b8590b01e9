// Linked into the kvd of a test build. It replaces the functions of the C library that may wait for
// a disk, a pipe, a name server or a process. If a loop calls one of them, the stack is appended to
// the file blocking-calls.txt in the folder KVD_TEST_LOGS, and tests/tools/launch.py fails the
// test. Without that variable, the calls are only passed on.
//
// The functions are defined by their symbols, so that they need not match the declarations of the
// C library. All of their arguments are integers or pointers, which are passed in registers.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "proto/foundation/runtime/attempt.h"
#include "server/daemon/diagnostics/stack_trace.h"

namespace {

using Word = intptr_t;

const char* const kFolder = std::getenv("KVD_TEST_LOGS");

bool Always(Word /*argument*/) { return true; }

bool IsOnDisk(Word path) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  std::string_view name = reinterpret_cast<const char*>(path);
  return !name.starts_with("/proc/") && !name.starts_with("/sys/") && !name.starts_with("/dev/");
}

bool IsFileOrPipe(Word descriptor) {
  struct stat file = {};
  int fd = static_cast<int>(descriptor);
  if (fstat(fd, &file) != 0) return false;
  if (S_ISFIFO(file.st_mode)) return (fcntl(fd, F_GETFL) & O_NONBLOCK) == 0;
  // The files of /proc and /sys have no blocks, and are only read.
  return S_ISREG(file.st_mode) && (file.st_blocks > 0 || (fcntl(fd, F_GETFL) & O_ACCMODE) != 0);
}

// Abseil's locks sleep for up to a few milliseconds under contention.
bool IsLongSleep(Word time) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* length = reinterpret_cast<const timespec*>(time);
  return length->tv_sec > 0 || length->tv_nsec >= 10'000'000;
}

void Report(const char* function) {
  kvd::MayWaitForDisk reporting;
  std::string text = std::string("A loop has called ") + function + ":\n";
  auto stack = kvd::server::StackTrace::OfCaller();
  std::array<char, kvd::server::StackTrace::kFrameTextBytes> frame;
  for (size_t i = 0; i < stack.size(); ++i)
    text.append("  ").append(stack.Describe(i, frame)).append("\n");
  std::string path = std::string(kFolder) + "/blocking-calls.txt";
  int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
  if (fd < 0 || write(fd, text.data(), text.size()) < 0) std::abort();
  fchmod(fd, 0666);  // Other stores of the test may run as other users.
  close(fd);
}

void Check(const char* function, bool (*may_block)(Word), Word argument) {
  constexpr int kReportsMax = 20;
  thread_local int reports = 0;
  if (kFolder == nullptr || !kvd::IsHeldUpByDisk() || reports >= kReportsMax) return;
  int saved = errno;
  if (may_block(argument)) {
    ++reports;
    Report(function);
  }
  errno = saved;
}

}  // namespace

#define KVD_BLOCKING_BY(name, may_block, argument)                                                 \
  Word Checked_##name(Word a, Word b, Word c, Word d, Word e, Word f) asm(#name);                  \
  Word Checked_##name(Word a, Word b, Word c, Word d, Word e, Word f) {                            \
    static const auto next = reinterpret_cast<decltype(&Checked_##name)>(dlsym(RTLD_NEXT, #name)); \
    Check(#name, may_block, argument);                                                             \
    return next(a, b, c, d, e, f);                                                                 \
  }
#define KVD_BLOCKING(name, may_block) KVD_BLOCKING_BY(name, may_block, a)

KVD_BLOCKING(fsync, Always)
KVD_BLOCKING(fdatasync, Always)
KVD_BLOCKING(sync_file_range, Always)
KVD_BLOCKING(msync, Always)
KVD_BLOCKING(fallocate, Always)
KVD_BLOCKING(fallocate64, Always)
KVD_BLOCKING(ftruncate, Always)
KVD_BLOCKING(truncate, Always)
KVD_BLOCKING(statvfs, Always)
KVD_BLOCKING(statfs, Always)
KVD_BLOCKING(rename, Always)
KVD_BLOCKING(link, Always)
KVD_BLOCKING(unlink, Always)
KVD_BLOCKING(unlinkat, Always)
KVD_BLOCKING(remove, Always)
KVD_BLOCKING(mkdir, Always)
KVD_BLOCKING(rmdir, Always)
KVD_BLOCKING_BY(openat, IsOnDisk, b)
KVD_BLOCKING(open, IsOnDisk)
KVD_BLOCKING(open64, IsOnDisk)
KVD_BLOCKING(fopen, IsOnDisk)
KVD_BLOCKING(fopen64, IsOnDisk)
KVD_BLOCKING(opendir, IsOnDisk)
KVD_BLOCKING(stat, IsOnDisk)
KVD_BLOCKING(lstat, IsOnDisk)
KVD_BLOCKING(access, IsOnDisk)
KVD_BLOCKING(read, IsFileOrPipe)
KVD_BLOCKING(pread, IsFileOrPipe)
KVD_BLOCKING(pread64, IsFileOrPipe)
KVD_BLOCKING(write, IsFileOrPipe)
KVD_BLOCKING(writev, IsFileOrPipe)
KVD_BLOCKING(pwrite, IsFileOrPipe)
KVD_BLOCKING(fflush, Always)
KVD_BLOCKING(getaddrinfo, Always)
KVD_BLOCKING(nanosleep, IsLongSleep)
KVD_BLOCKING(usleep, Always)
KVD_BLOCKING(pthread_join, Always)
KVD_BLOCKING(waitpid, Always)
