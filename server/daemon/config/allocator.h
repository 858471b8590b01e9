// Controls jemalloc. With another allocator, these functions do nothing.
#pragma once

namespace kvd::server {

// Gives the calling thread an arena that no other thread allocates from.
void UseOwnArena();
// Returns the free pages of all arenas. An arena does so itself only while it is in use.
void PurgeArenas();
// Writes the sampled allocations to a file. Returns false if jemalloc takes no samples.
bool DumpHeapSamples(const char* path);

}  // namespace kvd::server
