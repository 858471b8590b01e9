// The entry point of kvd. It includes no library header, since it is compiled by itself.
#include "server/daemon/program/program.h"

// Read by jemalloc, if it is the allocator: one loop does nearly all the work, so more arenas would
// only hold more, and what a burst has freed goes back within a second.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0";
}

int main(int argc, char** argv) { return kvd::server::RunProgram(argc, argv); }
