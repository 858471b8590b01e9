// Limits the writes that each owner has in flight while one owner's writes delay another's. Pure.
//
// Proposed writes are replicated and applied in order. Owners therefore share the throughput in the
// ratio of their writes in flight, whatever the order of admission. The window shrinks only while
// the latency shows a queue, so it costs no throughput on a slow network or disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "proto/foundation/runtime/time.h"

namespace kvd::admission {

class WriteWindow {
 public:
  static constexpr Duration kPeriod = milliseconds(50);
  static constexpr size_t kLimitMin = 32;
  static constexpr size_t kNoLimit = 1 << 20;

  // One owner's writes during one period. Sizes are in puts of a small value.
  struct Sample {
    void Add(const Sample& other) {
      peak += other.peak;
      completed += other.completed;
      count += other.count;
      latency += other.latency;
    }

    size_t peak = 0;       // in flight
    size_t completed = 0;  // successfully
    int64_t count = 0;     // the number of those writes
    Duration latency{};    // their sum
  };

  size_t limit() const { return limit_; }
  // Once a period, with a sample of each owner that has written recently.
  void Adjust(std::span<const Sample> samples);

 private:
  void NoteUnloadedLatency(Duration latency);

  size_t limit_ = kNoLimit;
  // The lowest latency without a queue, in the previous and the current series of periods. A new
  // series lets the estimate rise, for example after a leader has moved.
  Duration unloaded_{};
  Duration series_min_ = Duration::max();
  int series_periods_ = 0;
};

}  // namespace kvd::admission
