// Times that a caller gives, such that no clock overflows when they are added to it.
#pragma once

#include <algorithm>
#include <chrono>

namespace kvd::client {

// Stands for no limit at all.
inline constexpr std::chrono::milliseconds kTimeMax = std::chrono::hours(24 * 365 * 100);

inline std::chrono::milliseconds AtMostTimeMax(std::chrono::milliseconds time) {
  return std::min(time, kTimeMax);
}

}  // namespace kvd::client
