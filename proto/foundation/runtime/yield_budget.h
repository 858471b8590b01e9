// Limits the time that a loop loses by yielding its CPU. A yield to another short task returns
// within microseconds. Beside a busy thread it costs at least a time slice, and recent kernels
// charge one slice for each call. Pure.
#pragma once

#include <algorithm>

#include "proto/foundation/runtime/time.h"

namespace kvd {

class YieldBudget {
 public:
  // A longer yield has lost the CPU to a busy thread.
  static constexpr Duration kQuickYield = milliseconds(2);
  // After such a yield, there is none for this many times its length.
  static constexpr int kPauseFactor = 100;
  static constexpr Duration kPauseMax = std::chrono::seconds(30);

  bool Allows(MonotonicTime now) const { return now >= paused_until_; }
  void Charge(MonotonicTime began, MonotonicTime ended) {
    if (ended - began > kQuickYield)
      paused_until_ = ended + std::min(kPauseFactor * (ended - began), kPauseMax);
  }

 private:
  MonotonicTime paused_until_ = kLongAgo;
};

}  // namespace kvd
