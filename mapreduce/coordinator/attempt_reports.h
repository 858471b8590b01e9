// Processes the files, running attempts and results that stores report in their polls.
#pragma once

#include <set>
#include <vector>

#include "mapreduce/coordinator/job_steps.h"
#include "mapreduce/coordinator/worker_table.h"

namespace kvd::jobs {

class AttemptReports {
 public:
  AttemptReports(const LeaderContext& leader, const WorkerTable* workers, AttemptTable* attempts,
                 JobSteps* steps)
      : leader_(leader), workers_(workers), attempts_(attempts), steps_(steps) {}

  void TakeFiles(StoreId store, const std::vector<AttemptId>& files);
  void TakeRunning(const Poll& poll, PollAnswer* answer);
  void TakeResult(StoreId store, const AttemptResult& result, PollAnswer* answer);

 private:
  // Whether the result is settled, so that the store need not tell it again.
  bool TakeDone(StoreId store, const Entry& entry, const AttemptResult& result);
  void TakeFailure(StoreId store, const Entry& entry, const AttemptResult& result);
  void TakeBadRecord(const Entry& entry, const AttemptResult& result);
  bool TakeLostSources(const Entry& entry, const AttemptResult& result);
  // Whether the crash is settled, as above.
  bool TakeCrash(StoreId store, const Entry& entry, const AttemptResult& result);
  void CountFailure(StoreId store, const Entry& entry, const AttemptResult& result);
  bool IsWanted(const AttemptId& id, const Attempt& attempt) const;
  // Proposes the outcome of an attempt that is in `proposed_`.
  void ProposeOutcome(const AttemptId& id, const Command& command);

  const LeaderContext& leader_;
  const WorkerTable* const workers_;
  AttemptTable* const attempts_;
  JobSteps* const steps_;
  std::set<AttemptId> proposed_;  // kComplete and kCrashed commands without a response
};

}  // namespace kvd::jobs
