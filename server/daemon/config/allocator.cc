#include "server/daemon/config/allocator.h"

#include <cstddef>

// Null without jemalloc.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::weak]] int mallctl(const char*, void*, size_t*, void*, size_t);

namespace kvd::server {

void UseOwnArena() {
  unsigned arena = 0;
  size_t size = sizeof arena;
  if (mallctl != nullptr && mallctl("arenas.create", &arena, &size, nullptr, 0) == 0)
    mallctl("thread.arena", nullptr, nullptr, &arena, sizeof arena);
}

void PurgeArenas() {
  // 4096 is MALLCTL_ARENAS_ALL.
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

bool DumpHeapSamples(const char* path) {
  return mallctl != nullptr &&
         mallctl("prof.dump", nullptr, nullptr, static_cast<void*>(&path), sizeof path) == 0;
}

}  // namespace kvd::server
