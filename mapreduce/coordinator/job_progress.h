// Reports the status and progress of jobs. The reported progress never falls.
#pragma once

#include <map>

#include "mapreduce/coordinator/job_steps.h"
#include "mapreduce/coordinator/status.h"
#include "mapreduce/coordinator/worker_table.h"

namespace kvd::jobs {

class JobProgress {
 public:
  JobProgress(const LeaderContext& leader, const WorkerTable* workers, const AttemptTable* attempts,
              JobSteps* steps)
      : leader_(leader), workers_(workers), attempts_(attempts), steps_(steps) {}

  // NOT_FOUND if there is no such job, or it was erased.
  absl::StatusOr<JobStatus> Status(JobId id);
  void TellMarks(const Poll& poll, PollAnswer* answer) const;
  void TakeMarks(const Poll& poll);
  void Reset(JobId id) { jobs_.erase(id); }
  void Prune() { leader_.ForgetErased(&jobs_); }

 private:
  struct Progress {
    std::map<Phase, uint64_t> marks;  // the most bytes that were ever reported as done
    // For the estimate: the first observation of the current phase.
    Phase seen_phase = Phase::kPlan;
    uint64_t seen_bytes = 0;
    MonotonicTime seen_at = kLongAgo;
  };

  PhaseStatus StatusOf(JobId id, const Entry& entry, Phase phase);
  uint64_t LeftMillis(JobId id, const Entry& entry, const JobStatus& status);

  const LeaderContext& leader_;
  const WorkerTable* const workers_;
  const AttemptTable* const attempts_;
  JobSteps* const steps_;
  std::map<JobId, Progress> jobs_;
};

}  // namespace kvd::jobs
