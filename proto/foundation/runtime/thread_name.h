// What `top -H`, `perf` and debuggers call a thread.
#pragma once

#include <pthread.h>

namespace kvd {

// Names this thread. Linux keeps the first 15 characters.
inline void NameThread(const char* name) { pthread_setname_np(pthread_self(), name); }

}  // namespace kvd
