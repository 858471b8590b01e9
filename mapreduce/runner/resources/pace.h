// Limits the attempts that compute at the same time. If there are more, the attempts of different
// jobs take turns; within a single job, the oldest go first. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "mapreduce/coordinator/state/types.h"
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
    Runner(Pace* pace, JobId job, Cancellation* cancellation);
    ~Runner();
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    // Between two pieces of work: waits as long as others go first. CANCELLED.
    absl::Status Pause() {
      if (cancellation_->IsSet()) return absl::CancelledError("the attempt was cancelled");
      if (pace_->allowed_.load(std::memory_order_relaxed) >=
          pace_->count_.load(std::memory_order_relaxed)) {
        return absl::OkStatus();
      }
      return WaitForTurn();
    }

   private:
    absl::Status WaitForTurn();

    Pace* const pace_;
    Cancellation* const cancellation_;
    const uint64_t number_;
    int64_t turn_ = -1;  // the last time slice in which it was allowed to compute
  };

 private:
  uint64_t Begin(JobId job);
  void End(uint64_t number);
  bool HasTurn(uint64_t number, int64_t slice) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint32_t threads_;
  Mutex mutex_;
  ConditionVariable changed_;
  std::atomic<uint32_t> allowed_;  // changes with the mutex held
  std::atomic<size_t> count_{0};   // the size of running_
  uint64_t last_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, JobId> running_ ABSL_GUARDED_BY(mutex_);  // in the order in which they began
};

}  // namespace kvd::jobs
