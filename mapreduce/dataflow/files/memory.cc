#include "mapreduce/dataflow/files/memory.h"

#include <sys/mman.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/file.h"
#include "proto/foundation/base/check.h"

namespace kvd::mapreduce {

namespace {

void* Map(size_t bytes) {
  return mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
              -1, 0);
}

}  // namespace

absl::Status CheckAddressSpace(size_t bytes) {
  void* at = Map(bytes);
  if (at != MAP_FAILED) munmap(at, bytes);
  if (at != MAP_FAILED) return absl::OkStatus();
  return SystemError(absl::ResourceExhaustedError(
      absl::StrCat("cannot allocate ", bytes >> 20, " MiB of memory")));
}

Region::Region(size_t bytes) : size_(bytes) {
  void* at = Map(bytes);
  KVD_CHECK_MSG(at != MAP_FAILED, std::strerror(errno));
  data_ = static_cast<char*>(at);
  // Look-ups all over it would miss the TLB each time. A kernel without huge pages refuses; fine.
  constexpr size_t kWorthIt = 4 << 20;
  if (bytes >= kWorthIt) madvise(at, bytes, MADV_HUGEPAGE);
}

Region::~Region() {
  if (data_ != nullptr) munmap(data_, size_);
}

Region::Region(Region&& other) noexcept
    : data_(std::exchange(other.data_, nullptr)), size_(std::exchange(other.size_, 0)) {}

Region& Region::operator=(Region&& other) noexcept {
  std::swap(data_, other.data_);
  std::swap(size_, other.size_);
  return *this;
}

}  // namespace kvd::mapreduce
