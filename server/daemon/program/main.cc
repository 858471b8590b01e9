// The entry point of kvd. It includes no library header, since it is compiled by itself.
#include "server/daemon/program/program.h"
#include "server/grpc/transport/read_budget.h"

// Replaces the C library's function in this program.
// NOLINTNEXTLINE(readability-identifier-naming,readability-inconsistent-declaration-parameter-name)
extern "C" ssize_t recvmsg(int fd, msghdr* message, int flags) {
  return kvd::service::ReceiveMessage(fd, message, flags);
}

// Read by jemalloc, if it is the allocator: more shared arenas would only hold more memory, and
// GroupLoops adds one for each loop. Freed memory is returned within a second. Heap profiles
// sample one allocation for each 4 MiB.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf =
    "narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0,prof:true,lg_prof_sample:22";
}

int main(int argc, char** argv) { return kvd::server::RunProgram(argc, argv); }
