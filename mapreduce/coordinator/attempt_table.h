// The attempts in progress, and each job's record of its earlier attempts under this leader.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "mapreduce/coordinator/attempt_log.h"
#include "mapreduce/coordinator/job_run.h"
#include "mapreduce/coordinator/leader_context.h"

namespace kvd::jobs {

class AttemptTable {
 public:
  using Iterator = std::map<AttemptId, Attempt>::const_iterator;

  AttemptTable(const LeaderContext& leader, uint64_t term);

  const std::map<AttemptId, Attempt>& all() const { return attempts_; }
  // The first attempt of the task, or of a later one.
  Iterator First(JobId id, const TaskId& task) const {
    return attempts_.lower_bound({id, task, 0});
  }
  bool HasAttempt(JobId id, const TaskId& task) const;
  const JobRun& run(JobId id) const;
  JobRun& MutableRun(JobId id) { return runs_[id]; }
  // For how long the job has been queued, or has had tasks but no attempt. Otherwise nothing.
  std::optional<Duration> Waited(JobId id, const Entry& entry) const;
  const AttemptLog& log() const { return log_; }
  AttemptLog& log() { return log_; }

  uint64_t TakeNumber() { return next_attempt_++; }
  uint64_t last_number() const { return next_attempt_ - 1; }
  Iterator Add(const AttemptId& id, const Attempt& attempt);
  void NoteProgress(const AttemptId& id, uint64_t bytes_done);
  // The attempt has ended, and stays in the table until its result is logged.
  void Finish(const AttemptId& id);
  void Remove(Iterator it);
  template <class Predicate>
  void RemoveIf(const Predicate& predicate) {
    for (auto it = attempts_.begin(); it != attempts_.end();) {
      auto current = it++;
      if (predicate(current->first, current->second)) Remove(current);
    }
  }
  void RemoveOf(StoreId store);
  // Removes the attempts of jobs that no longer run, and the records of erased jobs.
  void Prune();
  // Proposes that the outputs of these attempts are lost, so that their tasks run again.
  void Lose(JobId id, std::vector<AttemptId> attempts);

 private:
  void ReleaseSlot(const Attempt& attempt, JobRun* run) const;

  const LeaderContext& leader_;
  const JobRun no_run_{};
  uint64_t next_attempt_;
  std::map<AttemptId, Attempt> attempts_;
  AttemptLog log_;
  std::map<JobId, JobRun> runs_;
};

}  // namespace kvd::jobs
