// Spreads the replay of a missed log over some seconds while the group serves writes. At full speed
// it would take the processor and the disk from requests. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/foundation/runtime/time.h"

namespace kvd::raft {

class ReplayPace {
 public:
  // The group has committed `written` bytes in `elapsed`, and a follower has missed `missed` bytes.
  void Limit(uint64_t written, Duration elapsed, uint64_t missed) {
    constexpr double kRateMin = 4 << 20, kWritesFactor = 4, kSecondsMax = 15;
    rate_ = std::max({kRateMin, kWritesFactor * static_cast<double>(written) / SecondsOf(elapsed),
                      static_cast<double>(missed) / kSecondsMax});
  }
  void Lift() { rate_ = credit_ = 0; }

  void Refill(Duration elapsed) { credit_ = std::min(credit_, 0.0) + rate_ * SecondsOf(elapsed); }
  // The bytes that may be read now, of `wanted`.
  size_t Allow(size_t wanted) const {
    return rate_ == 0 ? wanted : std::min(wanted, static_cast<size_t>(std::max(credit_, 0.0)));
  }
  void Spend(size_t bytes) { credit_ -= rate_ == 0 ? 0 : static_cast<double>(bytes); }

 private:
  static double SecondsOf(Duration d) { return std::chrono::duration<double>(d).count(); }

  double rate_ = 0;  // bytes per second; 0: unlimited
  double credit_ = 0;
};

}  // namespace kvd::raft
