// Counts requests without a lock or a cache line that loops share.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace kvd::service {

// `kCount` counters. Each thread adds to a copy of its own, as long as there are enough copies.
// Thread-safe.
template <size_t kCount>
class RequestCounters {
 public:
  void Add(size_t counter, uint64_t amount = 1) {
    copies_[OwnCopy()].counts[counter].fetch_add(amount, std::memory_order_relaxed);
  }

  uint64_t Sum(size_t counter) const {
    uint64_t sum = 0;
    for (const Copy& copy : copies_) sum += copy.counts[counter].load(std::memory_order_relaxed);
    return sum;
  }

  // Returns the sum and resets it.
  uint64_t Take(size_t counter) {
    uint64_t sum = 0;
    for (Copy& copy : copies_) sum += copy.counts[counter].exchange(0, std::memory_order_relaxed);
    return sum;
  }

 private:
  static constexpr size_t kCopies = 16;
  struct alignas(64) Copy {
    std::array<std::atomic<uint64_t>, kCount> counts{};
  };

  static size_t OwnCopy() {
    static std::atomic<size_t> threads{0};
    thread_local const size_t own = threads++ % kCopies;
    return own;
  }

  std::array<Copy, kCopies> copies_;
};

}  // namespace kvd::service
