// How the daemon ends its own process, or replaces it, without stopping first: at once, so that
// nothing more is written or answered. What was acknowledged is durable at any moment.
#pragma once

#include <functional>
#include <string>

namespace kvd::server {

// Exit codes. After kExitBroken the store can be started again.
inline constexpr int kExitBroken = 70;
// To start the store again with the same data directory is of no use.
inline constexpr int kExitRemoved = 78;

// Logs `why` and ends the process.
[[noreturn]] void EndProcess(int exit_code, const std::string& why);

// Ends the process because a write, a sync or a file's checksum failed: what is on the disk can't
// be known any more. Thread-safe.
[[noreturn]] void Die(const std::string& why);

// Replaces the process by a new one on the same data directory, by ServerOptions::start_anew.
// Returns only if that is empty or failed.
void ReplaceProcess(const std::function<void()>& start_anew);

}  // namespace kvd::server
