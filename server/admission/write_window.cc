#include "server/admission/write_window.h"

#include <algorithm>
#include <utility>

namespace kvd::admission {

void WriteWindow::NoteUnloadedLatency(Duration latency) {
  constexpr int kSeriesPeriods = 100;
  unloaded_ = unloaded_ == Duration::zero() ? latency : std::min(unloaded_, latency);
  series_min_ = std::min(series_min_, latency);
  if (++series_periods_ < kSeriesPeriods) return;
  series_periods_ = 0;
  unloaded_ = std::exchange(series_min_, Duration::max());
}

void WriteWindow::Adjust(std::span<const Sample> samples) {
  // An owner with this many writes in flight would use more throughput. One with fewer needs only a
  // short queue.
  constexpr size_t kSaturatingMin = 16;
  constexpr Duration kQueueDelayMax = milliseconds(5);
  auto top = std::ranges::max_element(samples, {}, &Sample::completed);
  if (samples.size() < 2) limit_ = kNoLimit;
  if (samples.empty() || top->count == 0) return;
  Duration latency = top->latency / top->count;
  // An owner with large writes can fill the queue, and complete none in a period.
  size_t peak = std::ranges::max_element(samples, {}, &Sample::peak)->peak;
  if (peak <= kLimitMin || (limit_ == kLimitMin && peak < 2 * kLimitMin))
    NoteUnloadedLatency(latency);
  double factor = 1;
  for (const Sample& other : samples) {
    double ratio = static_cast<double>(other.completed) / static_cast<double>(top->completed);
    Duration target = unloaded_ * 3 / 2;
    if (other.peak < kSaturatingMin) target += kQueueDelayMax;
    if (ratio < 0.8 && latency > target)
      factor = std::min(factor, std::max(ratio, std::chrono::duration<double>(target) / latency));
  }
  if (factor < 1) {
    auto used = static_cast<double>(std::min(limit_, top->peak));
    limit_ = std::max(kLimitMin, static_cast<size_t>(used * factor));
  } else if (top->peak >= limit_) {
    limit_ = std::min(kNoLimit, limit_ + limit_ / 8);
  }
}

}  // namespace kvd::admission
