// Decides which store runs which task.
#pragma once

#include <optional>
#include <set>

#include "mapreduce/coordinator/worker_table.h"

namespace kvd::jobs {

class TaskAssigner {
 public:
  TaskAssigner(const LeaderContext& leader, const WorkerTable* workers, AttemptTable* attempts)
      : leader_(leader), workers_(workers), attempts_(attempts) {}

  // Starts attempts in the free slots of the polling store.
  void Assign(const Poll& poll, PollAnswer* answer);

 private:
  // Whether the job is in a phase with tasks, and below its limit of attempts.
  bool TakesAttempts(JobId id, const Entry& entry) const;
  JobId NextJob(const std::set<JobId>& without) const;
  std::optional<TaskId> NextTask(JobId id, const Entry& entry, StoreId store);
  std::optional<TaskId> NextBackup(JobId id, const Entry& entry, StoreId store);
  void FillWaiting(JobId id, const Entry& entry, JobRun* run);
  bool IsWaiting(JobId id, const Entry& entry, const TaskId& task) const;
  bool MayRunHere(JobId id, const Entry& entry, const TaskId& task, StoreId store) const;
  // Suspects are tasks that may have crashed a store: Entry::suspects.
  bool RunsSuspect(StoreId store) const;
  std::optional<std::pair<JobId, TaskId>> NextSuspect(StoreId store) const;
  bool IsNear(const Entry& entry, const TaskId& task, StoreId store) const;
  Assignment Begin(JobId id, const Entry& entry, const TaskId& task, StoreId store, bool backup);

  const LeaderContext& leader_;
  const WorkerTable* const workers_;
  AttemptTable* const attempts_;
};

}  // namespace kvd::jobs
