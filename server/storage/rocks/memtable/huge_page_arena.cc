#include "server/storage/rocks/memtable/huge_page_arena.h"

#include <sys/mman.h>

#include <cstdint>

#include "proto/foundation/base/prefetch.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::storage {
namespace {

constexpr size_t kHugePage = HugePageArena::kPageBytes;

// Null on failure.
char* MapHugePage() {
  // A huge page must be aligned, and mmap does not guarantee that.
  void* mapped =
      mmap(nullptr, 2 * kHugePage, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  size_t after = reinterpret_cast<uintptr_t>(mapped) % kHugePage;
  char* page = static_cast<char*>(mapped) + (kHugePage - after);
  munmap(mapped, kHugePage - after);
  if (after != 0) munmap(page + kHugePage, after);
  // Small pages are used if the kernel has no huge ones.
  (void)madvise(page, kHugePage, MADV_HUGEPAGE);
  return page;
}

// Reuses pages, because the kernel clears each new one.
class HugePagePool {
 public:
  char* Take() {
    MutexLock lock(&mutex_);
    ++taken_;
    if (free_.empty()) return MapHugePage();
    char* page = free_.back();
    free_.pop_back();
    return page;
  }

  void Return(const std::vector<char*>& pages) {
    MutexLock lock(&mutex_);
    free_.insert(free_.end(), pages.begin(), pages.end());
  }

  void ReleaseUnused() {
    constexpr size_t kSecondsKept = 4;
    std::vector<char*> unused;
    {
      MutexLock lock(&mutex_);
      for (; free_.size() > kSecondsKept * taken_; free_.pop_back()) unused.push_back(free_.back());
      taken_ = 0;
    }
    for (char* page : unused) munmap(page, kHugePage);
  }

 private:
  Mutex mutex_;
  std::vector<char*> free_ ABSL_GUARDED_BY(mutex_);
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;  // since ReleaseUnused
};

// Never destroyed: RocksDB's threads end after everything else.
HugePagePool& Pages() {
  static auto* pool = new HugePagePool;
  return *pool;
}

}  // namespace

HugePageArena::~HugePageArena() { Pages().Return(pages_); }

char* HugePageArena::Allocate(size_t bytes) {
  if (bytes > kPageBytes / 16) return nullptr;
  requested_ += bytes;
  if (requested_ <= kPageBytes || (bytes > free_ && !AddPage())) return nullptr;
  char* memory = pages_.back() + (kPageBytes - free_);
  free_ -= bytes;
  bytes_.store(pages_.size() * kPageBytes - free_, std::memory_order_relaxed);
  PrefetchBytes(memory + bytes, 384);
  return memory;
}

bool HugePageArena::AddPage() {
  char* page = Pages().Take();
  if (page == nullptr) return false;
  pages_.push_back(page);
  free_ = kPageBytes;
  return true;
}

void HugePageArena::ReleaseUnusedPages() { Pages().ReleaseUnused(); }

}  // namespace kvd::storage
