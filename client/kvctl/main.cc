// The entry point of kvctl. It includes no library header, since it is compiled by itself.
#include "client/kvctl/program.h"

// Read by jemalloc, if it is the allocator: a thread's cache holds the small objects of a whole
// batch, which it would else exchange with the arena under a lock. There is one arena, since
// jemalloc returns the pages of an arena whose last thread has ended.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "narenas:1,lg_tcache_nslots_mul:4,tcache_nslots_small_max:4096";
}

int main(int argc, char** argv) { return kvd::kvctl::RunProgram(argc, argv); }
