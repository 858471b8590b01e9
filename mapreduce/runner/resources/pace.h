// How many attempts go on at a time while the store has better to do. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <set>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "mapreduce/runner/resources/cancellation.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

class Pace {
 public:
  explicit Pace(uint32_t threads) : threads_(threads), allowed_(threads) {}

  // 0: all threads; 1: one.
  void SetPressure(double pressure);

  // An attempt, from its start to its end.
  class Runner {
   public:
    Runner(Pace* pace, Cancellation* cancellation);
    ~Runner();
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    // Between two pieces of work: waits as long as others go first. CANCELLED.
    absl::Status Pause() {
      if (cancellation_->IsSet()) return absl::CancelledError("the attempt was cancelled");
      if (pace_->allowed_.load(std::memory_order_relaxed) >= pace_->threads_) {
        return absl::OkStatus();
      }
      return WaitForTurn();
    }

   private:
    absl::Status WaitForTurn();

    Pace* const pace_;
    Cancellation* const cancellation_;
    const uint64_t number_;
  };

 private:
  uint64_t Begin();
  void End(uint64_t number);
  bool HasTurn(uint64_t number) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint32_t threads_;
  Mutex mutex_;
  ConditionVariable changed_;
  std::atomic<uint32_t> allowed_;  // changes with the mutex held
  uint64_t last_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<uint64_t> running_ ABSL_GUARDED_BY(mutex_);  // in the order in which they began
};

}  // namespace kvd::jobs
