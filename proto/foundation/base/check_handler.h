// Lets a program decide where the message of a failed KVD_CHECK goes.
#pragma once

#include <string>

namespace kvd {

// `handler` replaces the write to standard error. It is called on the failing thread, and the
// process aborts when it returns. Call this before other threads start.
void SetCheckHandler(void (*handler)(const std::string& message));

}  // namespace kvd
