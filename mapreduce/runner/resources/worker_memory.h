// Keeps a store's worker processes within one memory budget.
//
// Kubernetes kills a whole container when any of its processes exceeds the container's limit. So an
// attempt reserves the most that its workers can allocate before it starts them, and waits while
// that does not fit. A job that would not fit even alone gets a lower limit.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/runner/resources/cancellation.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

// The memory of the worker processes of one attempt.
struct WorkerShare {
  uint64_t limit_bytes = 0;     // of the user code in each process: at most the job's limit
  uint64_t reserved_bytes = 0;  // of all processes, with their buffers; at most the budget
};
WorkerShare ShareOf(const JobSpec& spec, const JobLimits& limits, uint64_t budget_bytes);

// Thread-safe. Reservations are granted in the order of their requests.
class WorkerMemory {
 public:
  explicit WorkerMemory(uint64_t budget_bytes) : free_bytes_(budget_bytes) {}

  class Reservation {
   public:
    // Blocks until the bytes are free, `cancellation` is set, or `timeout` has passed.
    Reservation(WorkerMemory* memory, uint64_t bytes, const Cancellation& cancellation,
                std::chrono::seconds timeout = std::chrono::seconds::max());
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

    bool granted() const { return granted_; }

   private:
    WorkerMemory* const memory_;
    const uint64_t bytes_;
    bool granted_ = false;
  };

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  uint64_t free_bytes_ ABSL_GUARDED_BY(mutex_);
  std::list<const Reservation*> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::jobs
