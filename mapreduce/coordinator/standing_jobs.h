// Between two runs of a standing job, the leader looks for changes of its input, of the input's
// table descriptors, and of its output.
#pragma once

#include "mapreduce/coordinator/attempt_table.h"
#include "mapreduce/coordinator/job_progress.h"
#include "mapreduce/coordinator/job_steps.h"

namespace kvd::jobs {

class StandingJobs {
 public:
  StandingJobs(const LeaderContext& leader, AttemptTable* attempts, JobSteps* steps,
               JobProgress* progress)
      : leader_(leader), attempts_(attempts), steps_(steps), progress_(progress) {}

  // The step of a pending job. Does nothing unless the job is between two runs.
  void LookForChanges(JobId id, const Entry& entry);

 private:
  void CompareTables(const Command& command);
  void CompareInput(const Command& command);
  void CompareOutput(const Command& command);
  void Renew(Command command);

  const LeaderContext& leader_;
  AttemptTable* const attempts_;
  JobSteps* const steps_;
  JobProgress* const progress_;
};

}  // namespace kvd::jobs
