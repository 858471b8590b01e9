// The CPU time that queries may use without pacing. At its floor, even a trivial query
// takes seconds on a saturated machine. Each query has an allowance, and each submitter a rate, so
// that a flood of queries cannot displace requests. Thread-safe.
#pragma once

#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

class HeadStart {
 public:
  static constexpr Duration kJobAllowance = milliseconds(100);

  // Charges CPU time. Returns whether the job may continue without pacing.
  bool Spend(JobId job, const std::string& submitter, Duration cpu, MonotonicTime now);

 private:
  Mutex mutex_;
  std::map<JobId, Duration> spent_ ABSL_GUARDED_BY(mutex_);  // of recent jobs
  // When each submitter's rate will have covered its CPU time.
  std::map<std::string, MonotonicTime> repaid_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::jobs
