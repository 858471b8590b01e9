// Reports a crash of the daemon with the stack of the failing thread.
#pragma once

namespace kvd::server {

// From now on, a fatal signal writes a stack trace to standard error, and then ends the process as
// before. The message of a failed KVD_CHECK goes to the log. Signals that a sanitizer handles are
// left to it. Requires: the log is set up, and no other thread handles signals yet.
void InstallCrashReport();

}  // namespace kvd::server
