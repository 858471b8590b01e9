// Takes each job from the queue to its end: starts, plans, publishes and sweeps it.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/coordinator/shares/output_pacer.h"
#include "mapreduce/coordinator/standing_jobs.h"

namespace kvd::jobs {

class JobDriver {
 public:
  // From sorted sample keys at most `partitions` - 1 rising splitters.
  using ChooseSplitters =
      std::function<std::vector<std::string>(const std::vector<std::string>&, uint32_t)>;

  JobDriver(const LeaderContext& leader, const WorkerTable* workers, AttemptTable* attempts,
            JobSteps* steps, StandingJobs* standing, OutputPacer* pacer,
            ChooseSplitters choose_splitters)
      : leader_(leader),
        workers_(workers),
        attempts_(attempts),
        steps_(steps),
        standing_(standing),
        pacer_(pacer),
        choose_splitters_(std::move(choose_splitters)) {}

  // Begins the job's next step, unless one is in progress.
  void Drive(JobId id, const Entry& entry);
  // Starts the next job of the queue, if the limit allows it.
  void StartJobs();

 private:
  JobId NextToStart() const;
  void StartJob(JobId id, Timestamp at);
  void NotStarted(JobId id, const absl::Status& status);
  void Plan(JobId id, const Entry& entry);
  void CutInput(JobId id);
  void PlanQuery(JobId id, const std::vector<InputTable>& tables);
  void PlanPart(JobId id, std::shared_ptr<std::vector<Slice>> slices, size_t first);
  uint32_t ReducersFor(const Entry& entry, const std::vector<Slice>& slices) const;
  void ChooseSplit(JobId id, const Entry& entry);
  bool ReserveStaging(JobId id, const Entry& entry);
  void Stage(JobId id, const Entry& entry);
  void OnStaged(JobId id, const std::vector<Port::Winner>& winners, const Staged& staged);
  void Publish(JobId id, const Entry& entry);
  void Sweep(JobId id, const Entry& entry);
  void SweepTasks(JobId id);
  void CheckDeadline(JobId id, const Entry& entry);
  void LoseSilent(JobId id, const Entry& entry);

  const LeaderContext& leader_;
  const WorkerTable* const workers_;
  AttemptTable* const attempts_;
  JobSteps* const steps_;
  StandingJobs* const standing_;
  OutputPacer* const pacer_;
  const ChooseSplitters choose_splitters_;
  bool starting_ = false;
  std::set<JobId> staging_;  // jobs that may still be staging a large output
};

}  // namespace kvd::jobs
