// Overlaps the cache misses of memory that is about to be read.
#pragma once

#include <cstddef>

namespace kvd {

// The bytes need not be accessible.
inline void PrefetchBytes(const void* start, size_t bytes) {
  constexpr size_t kCacheLine = 64;
  for (size_t at = 0; at < bytes; at += kCacheLine)
    __builtin_prefetch(static_cast<const char*>(start) + at);
  // gcc removes calls of a function that only prefetches.
  asm volatile("");
}

}  // namespace kvd
