// Overlaps the cache misses of memory that is about to be read.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvd {

// The bytes need not be accessible, and `start` may be null.
inline void PrefetchBytes(const void* start, size_t bytes) {
  constexpr size_t kCacheLine = 64;
  // Pointer arithmetic outside of an object is undefined.
  auto address = reinterpret_cast<uintptr_t>(start);
  for (size_t at = 0; at < bytes; at += kCacheLine) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    __builtin_prefetch(reinterpret_cast<const void*>(address + at));
  }
  // gcc removes calls of a function that only prefetches.
  asm volatile("");
}

}  // namespace kvd
