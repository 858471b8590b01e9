// Protects files and sockets from output to a standard stream that the parent process has closed.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <initializer_list>

namespace kvd {

// Occupies each closed standard descriptor, which the next file or socket would otherwise get.
// Reading or writing the stream still fails. Requires: the process has opened nothing yet.
inline void ReserveStandardStreams() {
  for (int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fcntl(stream, F_GETFD) < 0) open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
}

}  // namespace kvd
