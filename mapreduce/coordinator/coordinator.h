// The leader's part of the jobs' coordinator: assigns attempts to stores, and takes each job from
// submission to its end, in steps that are logged before they count. Reactive: acts only when time
// passes (Tick), when a store polls (OnPoll), or when a call or proposal ends. One object serves
// one term: it is made once this store leads the controller and has applied all earlier entries,
// and destroyed when the term ends. Lives on the controller's loop. This class only connects its
// parts.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "mapreduce/coordinator/attempt_reports.h"
#include "mapreduce/coordinator/job_driver.h"
#include "mapreduce/coordinator/task_assigner.h"

namespace kvd::jobs {

class Coordinator {
 public:
  using Propose = LeaderContext::Propose;
  using ChooseSplitters = JobDriver::ChooseSplitters;

  // All pointers outlive the coordinator. The port never calls back before a call has returned.
  // `term` is the leader's: higher than that of any earlier coordinator.
  Coordinator(uint64_t term, MonotonicTime now, const State* state, Port* port, Propose propose,
              const FunctionCatalog* catalog, ChooseSplitters choose_splitters,
              CoordinatorOptions options);
  // Callbacks that come later do nothing.
  ~Coordinator() { leader_.lifetime.End(); }
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  // To be called once the cluster has kJobSharesClusterVersion.
  void EnableShares() { leader_.shares = true; }
  // Continuous jobs survive failed runs, and jobs record warnings. Requires: cluster version 22.
  void EnableRecovery() { leader_.recovers = true; }
  void SetByteRates(OutputPacer::Rates rates) { pacer_.set_rates(std::move(rates)); }

  // To be called about each 100 ms, and when the state has changed. `clock` is the group's.
  void Tick(MonotonicTime now, Timestamp clock);
  // Nothing if the poll is older than an answered one, or of an earlier process of the store: such
  // a poll gets no answer.
  std::optional<PollAnswer> OnPoll(const Poll& poll, MonotonicTime now);

  // INVALID_ARGUMENT without a proposal if the spec is invalid.
  void Submit(const JobSpec& spec, uint64_t nonce, std::function<void(absl::StatusOr<JobId>)> done);
  // FAILED_PRECONDITION if the job is over or is being published.
  void Cancel(JobId job, const std::string& reason, std::function<void(absl::Status)> done);
  // NOT_FOUND if there is no such job, or it was erased.
  absl::StatusOr<JobStatus> Status(JobId job, MonotonicTime now);

  WaitingJobs Waiting() const;
  // Whether a short job has just begun to wait for a slot. Only a poll can give it one.
  bool NeedsFrequentPolls() const;

  const std::map<AttemptId, Attempt>& attempts() const { return attempts_.all(); }
  const AttemptLog& attempt_log() const { return attempts_.log(); }

 private:
  void EndFailingView(const JobSpec& successor);
  void TellDrops(const Poll& poll, PollAnswer* answer) const;

  const uint64_t term_;
  const FunctionCatalog* const catalog_;
  LeaderContext leader_;
  AttemptTable attempts_{leader_, term_};
  WorkerTable workers_{leader_, &attempts_};
  JobSteps steps_{leader_};
  TaskAssigner assigner_{leader_, &workers_, &attempts_};
  AttemptReports reports_{leader_, &workers_, &attempts_, &steps_};
  JobProgress progress_{leader_, &workers_, &attempts_, &steps_};
  StandingJobs standing_{leader_, &attempts_, &steps_, &progress_};
  OutputPacer pacer_;
  JobDriver driver_;
  MonotonicTime forget_at_ = kLongAgo;
};

}  // namespace kvd::jobs
