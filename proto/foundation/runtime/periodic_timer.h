// Calls a task at each multiple of an interval, so that the periodic tasks of a loop share their
// wake-ups. Lives on its loop.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "proto/foundation/runtime/loop.h"

namespace kvd {

class PeriodicTimer {
 public:
  PeriodicTimer() = default;
  PeriodicTimer(const PeriodicTimer&) = delete;
  PeriodicTimer& operator=(const PeriodicTimer&) = delete;

  // Replaces any earlier task. The task may stop, restart or destroy this timer.
  void Start(Loop* loop, Duration interval, std::function<void()> task) {
    timer_ = loop->After(UntilNext(loop->Now(), interval),
                         [this, loop, interval, task = std::move(task)] {
                           Start(loop, interval, task);
                           task();
                         });
  }
  void Stop() { timer_.reset(); }

 private:
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd
