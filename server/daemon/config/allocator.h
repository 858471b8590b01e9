// Controls jemalloc. With another allocator, these functions do nothing.
#pragma once

namespace kvd::server {

// Gives the calling thread an arena that no other thread allocates from.
void UseOwnArena();
// Returns the free pages of all arenas. An arena does so itself only while it is in use.
void PurgeArenas();

}  // namespace kvd::server
