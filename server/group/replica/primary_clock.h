// A standby's estimate of its primary's time. It advances with this process's monotonic clock, so
// the standby's wall clock has no part in it. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "proto/foundation/runtime/time.h"

namespace kvd::shard {

class PrimaryClock {
 public:
  // The primary's time was at most `millis` at the instant `at`.
  void Set(uint64_t millis, MonotonicTime at) {
    offset_ms_ = static_cast<int64_t>(millis) - MillisSinceBoot(at);
  }
  void Clear() { offset_ms_ = kUnknown; }
  // In milliseconds since the Unix epoch.
  std::optional<uint64_t> Millis(MonotonicTime now) const {
    const int64_t offset_ms = offset_ms_;
    if (offset_ms == kUnknown) return std::nullopt;
    return static_cast<uint64_t>(offset_ms + MillisSinceBoot(now));
  }

 private:
  static constexpr int64_t kUnknown = INT64_MIN;

  static int64_t MillisSinceBoot(MonotonicTime time) {
    return time.time_since_epoch() / milliseconds(1);
  }

  std::atomic<int64_t> offset_ms_ = kUnknown;
};

}  // namespace kvd::shard
