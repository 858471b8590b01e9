// Delays the refusals of calls that did not fit the buffers. Receiving a call costs the loop time
// before admission sees it, and most clients send the next one as soon as they are refused. Lives
// on its loop.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "proto/foundation/runtime/loop.h"

namespace kvd::admission {

class RefusalPacer {
 public:
  // Beyond `calls_max` delayed calls, refusals are immediate.
  RefusalPacer(Loop* loop, size_t calls_max) : loop_(loop), calls_max_(calls_max) {}

  // The caller must have freed the request, which had `bytes`.
  void Add(size_t bytes, Task refuse) {
    constexpr Duration kPerCall = milliseconds(2), kPerByte = std::chrono::nanoseconds(50);
    constexpr Duration kDelayMax = std::chrono::seconds(5);
    if (delayed_.size() >= calls_max_) return refuse();
    MonotonicTime now = loop_->Now();
    MonotonicTime last = delayed_.empty() ? now : delayed_.back().first;
    // The spacing shrinks near the longest delay. Refusals that left together would return as a
    // burst of calls.
    Duration spacing =
        std::min(kPerCall + kPerByte * static_cast<int64_t>(bytes), (now + kDelayMax - last) / 16);
    delayed_.emplace_back(last + spacing, std::move(refuse));
    if (timer_ == nullptr) SendUntil(now);
  }

  // Sends all refusals, and delays no more.
  void Flush() {
    calls_max_ = 0;
    SendUntil(MonotonicTime::max());
  }

 private:
  void SendUntil(MonotonicTime time) {
    for (; !delayed_.empty() && delayed_.front().first <= time; delayed_.pop_front())
      delayed_.front().second();
    timer_ = delayed_.empty() ? nullptr
                              : loop_->After(milliseconds(10), [this] { SendUntil(loop_->Now()); });
  }

  Loop* const loop_;
  size_t calls_max_;
  std::deque<std::pair<MonotonicTime, Task>> delayed_;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::admission
