#include "server/daemon/diagnostics/profiles.h"

#include <dlfcn.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/daemon/config/allocator.h"

namespace kvd::server {

namespace {

// Removes the innermost frames of a stack that belong to jemalloc. Otherwise, all memory would be
// attributed to one of its functions.
std::string WithoutAllocator(const std::string& stack) {
  std::istringstream frames(stack.substr(1));
  std::string callers = "@";
  for (std::string frame; frames >> frame;) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    auto* address = reinterpret_cast<void*>(std::strtoull(frame.c_str(), nullptr, 16));
    Dl_info file = {};
    bool allocator = callers.size() == 1 && dladdr(address, &file) != 0 &&
                     std::strstr(file.dli_fname, "libjemalloc") != nullptr;
    if (!allocator) absl::StrAppend(&callers, " ", frame);
  }
  return callers;
}

}  // namespace

// Both libraries write to a path. This one needs no disk, which may be full or paused.
class MemoryFile {
 public:
  MemoryFile() : fd_(memfd_create("profile", MFD_CLOEXEC)) {}
  ~MemoryFile() { close(fd_); }
  MemoryFile(const MemoryFile&) = delete;
  MemoryFile& operator=(const MemoryFile&) = delete;

  std::string path() const { return absl::StrCat("/proc/self/fd/", fd_); }
  std::string Read() const {
    std::ostringstream content;
    content << std::ifstream(path(), std::ios::binary).rdbuf();
    return std::move(content).str();
  }

 private:
  const int fd_;
};

CpuProfile::CpuProfile() = default;

CpuProfile::~CpuProfile() { Stop(); }

void CpuProfile::Stop() {
  if (stop_ == nullptr) return;
  // gperftools prints its counters to stderr, where they would break the format of the log. The
  // log does not use this stream, so its content can be collected and discarded.
  char discarded[1024];
  flockfile(stderr);
  setvbuf(stderr, discarded, _IOFBF, sizeof discarded);
  std::exchange(stop_, nullptr)();
  __fpurge(stderr);
  setvbuf(stderr, nullptr, _IONBF, 0);
  funlockfile(stderr);
}

absl::Status CpuProfile::Start() {
  // Linked into the program, the library's libunwind would replace the unwinder of C++ exceptions.
  void* library = dlopen("libprofiler.so.0", RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) {
    return absl::FailedPreconditionError(absl::StrCat(
        "a CPU profile needs gperftools on the store's machine (in Debian, the package "
        "libgoogle-perftools4): ",
        dlerror()));
  }
  auto* start = reinterpret_cast<int (*)(const char*)>(dlsym(library, "ProfilerStart"));
  file_ = std::make_unique<MemoryFile>();
  if (start == nullptr || start(file_->path().c_str()) == 0)
    return absl::InternalError(
        absl::StrCat("gperftools cannot start a profile in ", file_->path()));
  stop_ = reinterpret_cast<void (*)()>(dlsym(library, "ProfilerStop"));
  return absl::OkStatus();
}

std::string CpuProfile::Finish() {
  Stop();
  return file_->Read();
}

absl::StatusOr<std::string> TakeHeapProfile() {
  MemoryFile file;
  if (!DumpHeapSamples(file.path().c_str())) {
    return absl::FailedPreconditionError(
        "a heap profile needs a kvd that uses jemalloc with profiling, and no prof:false in "
        "MALLOC_CONF");
  }
  return ToGperftoolsHeap(file.Read());
}

// A dump has a header and the totals, then each stack ("@ ADDRESS...") with its totals ("t*:"), and
// the memory map. gperftools puts the totals before the header or the stack, on one line.
std::string ToGperftoolsHeap(std::string_view dump) {
  constexpr std::string_view kTotals = "  t*: ";
  size_t map = std::min(dump.find("\nMAPPED_LIBRARIES:"), dump.size());
  std::istringstream lines{std::string(dump.substr(0, map))};
  std::string profile = "heap profile: ", stack;
  std::getline(lines, stack);
  stack.insert(0, "@ ");
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("@")) stack = WithoutAllocator(line);
    if (line.starts_with(kTotals))
      absl::StrAppend(&profile, line.substr(kTotals.size()), " ", stack, "\n");
  }
  return profile.append(dump.substr(map));
}

}  // namespace kvd::server
