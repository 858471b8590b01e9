// Memory in transparent huge pages, which is freed all at once. A memtable in small pages spends
// much of its time on page faults and TLB misses. One thread allocates at a time.
#pragma once

#include <atomic>
#include <cstddef>
#include <vector>

namespace kvd::storage {

class HugePageArena {
 public:
  static constexpr size_t kPageBytes = 2 << 20;

  HugePageArena() = default;
  HugePageArena(const HugePageArena&) = delete;
  HugePageArena& operator=(const HugePageArena&) = delete;
  ~HugePageArena();

  // Returns null if the caller should use ordinary memory: for a large size, if no page can be
  // mapped, and until a page's worth has been requested, so that an idle store stays small.
  char* Allocate(size_t bytes);
  // Excludes the free part of the last page. Thread-safe.
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  // The process keeps freed pages for other arenas. This unmaps those that the current write rate
  // will not need soon. Call it once a second. Thread-safe.
  static void ReleaseUnusedPages();

 private:
  bool AddPage();

  std::vector<char*> pages_;
  size_t free_ = 0;  // in the last page
  size_t requested_ = 0;
  std::atomic<size_t> bytes_ = 0;
};

}  // namespace kvd::storage
