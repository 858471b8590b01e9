// A limit of units a second, with bursts of one second's worth. A charge may exceed what is left:
// the debt delays later ones. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "proto/foundation/runtime/time.h"

namespace kvd::acl {

class RateLimit {
 public:
  // 0: no limit.
  explicit RateLimit(uint64_t per_second) : per_second_(per_second) {}

  uint64_t per_second() const { return per_second_; }
  // Until the debt is paid; zero if there is none.
  Duration Wait(MonotonicTime now) const { return std::max(paid_at_.load(), now) - now; }

  void Charge(uint64_t units, MonotonicTime now) {
    if (per_second_ == 0) return;
    constexpr Duration kSecond = std::chrono::seconds(1);
    Duration cost(units * kSecond.count() / per_second_);
    MonotonicTime paid = paid_at_.load();
    while (!paid_at_.compare_exchange_weak(paid, std::max(paid, now - kSecond) + cost)) {
    }
  }

 private:
  const uint64_t per_second_;
  std::atomic<MonotonicTime> paid_at_{kLongAgo};
};

}  // namespace kvd::acl
