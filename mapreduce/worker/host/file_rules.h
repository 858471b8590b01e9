// Which files a program behind a pipe may open.
#pragma once

#include "mapreduce/worker/host/worker_process.h"

namespace kvd::mapreduce {

// A Landlock ruleset that permits reading the program and the system's programs and libraries.
// Not open if the kernel has no Landlock: errno tells.
OwnedFd ProgramFileRules(int program_fd);

}  // namespace kvd::mapreduce
