// Decides which store runs which task.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "mapreduce/coordinator/worker_table.h"

namespace kvd::jobs {

class TaskAssigner {
 public:
  TaskAssigner(const LeaderContext& leader, const WorkerTable* workers, AttemptTable* attempts)
      : leader_(leader), workers_(workers), attempts_(attempts) {}

  // Starts attempts in the free slots of the polling store, and preempts attempts as slot_policy.h
  // decides.
  void Assign(const Poll& poll, PollAnswer* answer);

 private:
  // Whether the job is in a phase with tasks, and below its limit of attempts.
  bool TakesAttempts(JobId id, const Entry& entry) const;
  StoreSlots SlotsOf(const Poll& poll) const;
  std::vector<Contender> Contenders() const;
  // False if the store gets no further attempt.
  bool AssignOne(const Poll& poll, PollAnswer* answer);
  void Preempt(const AttemptId& id, PollAnswer* answer);
  std::optional<TaskId> NextTask(JobId id, const Entry& entry, const Poll& poll);
  std::optional<TaskId> NextBackup(JobId id, const Entry& entry, StoreId store);
  void FillWaiting(JobId id, const Entry& entry, JobRun* run);
  bool IsWaiting(JobId id, const Entry& entry, const TaskId& task) const;
  bool MayRunHere(JobId id, const Entry& entry, const TaskId& task, StoreId store) const;
  // Suspects are tasks that may have crashed a store: Entry::suspects.
  bool RunsSuspect(StoreId store) const;
  std::optional<std::pair<JobId, TaskId>> NextSuspect(StoreId store) const;
  Assignment Begin(JobId id, const Entry& entry, const TaskId& task, StoreId store, bool backup);

  const LeaderContext& leader_;
  const WorkerTable* const workers_;
  AttemptTable* const attempts_;
  std::map<std::string, uint64_t> last_attempts_;  // the latest number of each recent submitter
};

}  // namespace kvd::jobs
