// Ends what one thread does by the wish of another. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

class Cancellation {
 public:
  void Set() {
    MutexLock lock(&mutex_);
    flag_.store(true, std::memory_order_relaxed);
    changed_.NotifyAll();
  }
  bool IsSet() const { return flag_.load(std::memory_order_relaxed); }
  // For those who look at times.
  const std::atomic<bool>& flag() const { return flag_; }

  // Waits so long, or until it is set. Whether it is set.
  bool WaitFor(std::chrono::nanoseconds time) {
    auto until = std::chrono::steady_clock::now() + time;
    MutexLock lock(&mutex_);
    while (!IsSet()) {
      auto left = until - std::chrono::steady_clock::now();
      if (left <= std::chrono::nanoseconds(0)) return false;
      changed_.WaitFor(&mutex_, left);
    }
    return true;
  }

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  std::atomic<bool> flag_{false};  // changes with the mutex held
};

}  // namespace kvd::jobs
