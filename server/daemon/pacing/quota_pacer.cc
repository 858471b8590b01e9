#include "server/daemon/pacing/quota_pacer.h"

#include <algorithm>
#include <ctime>

#include "server/daemon/config/machine_limits.h"

namespace kvd::server {

void QuotaPacer::Start() {
  const MachineLimits& limits = OwnLimits();
  quota_cores_ = limits.quota_cores;
  period_ = std::chrono::microseconds(limits.quota_period_us);
  if (period_ > Duration::zero()) Measure();
}

void QuotaPacer::Measure() {
  static constexpr double kExhausted = 0.9;
  timer_ = loop_->After(2 * period_, [this, since = loop_->Now(), cpu = std::clock()] {
    const double used = static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC;
    const double quota = quota_cores_ * std::chrono::duration<double>(loop_->Now() - since).count();
    if (used > kExhausted * quota) {
      interval_ = std::min(interval_ * 9 / 8 + period_ / 100, period_ / 2);
    } else {
      // Falls quickly when the load ends.
      interval_ = std::chrono::duration_cast<Duration>(interval_ * (used / quota));
    }
    for (size_t i = 0; i < hosts_->size(); ++i) hosts_->host(i)->SetRoundInterval(interval_);
    Measure();
  });
}

}  // namespace kvd::server
