// The leader's part of the jobs' coordinator: assigns attempts to stores, and takes each job from
// submission to its end, in steps that are logged before they count. Reactive: acts only when time
// passes (Tick), when a store polls (OnPoll), or when a call or proposal ends. One object serves
// one term: it is made once this store leads the controller and has applied all earlier entries,
// and destroyed when the term ends. Lives on the controller's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/coordinator/attempt_log.h"
#include "mapreduce/coordinator/job_run.h"
#include "mapreduce/coordinator/port.h"
#include "mapreduce/coordinator/protocol.h"
#include "mapreduce/coordinator/state/command.h"
#include "mapreduce/coordinator/state/state.h"
#include "mapreduce/coordinator/status.h"

namespace kvd::jobs {

struct CoordinatorOptions {
  // An attempt whose store is silent for so long is given to another store. The silent store counts
  // from the sending of its last answered poll, so it has cancelled the attempt by then.
  Duration lease = std::chrono::seconds(5);
  // Outputs on a store that is silent for so long are declared lost.
  Duration gone_after = std::chrono::seconds(15);
  // How long a task waits for a store that has its data.
  Duration locality_wait = std::chrono::seconds(1);
  // How long a task waits after a failure.
  Duration task_pause = milliseconds(500);
  // How long a task whose last two stores fell silent waits for one of them. By then the groups
  // have replaced the replicas that were on them (store-down-s).
  Duration silent_wait = std::chrono::minutes(5);
  Duration retry_after_min = milliseconds(50);
  Duration retry_after_max = milliseconds(2'000);
  // A younger attempt gets no backup.
  Duration backup_after = std::chrono::seconds(2);
  // Between two checks of a standing job's input.
  Duration standing_pause = std::chrono::seconds(1);
  uint32_t bad_hits = 2;
  uint32_t unreachable_hits = 2;
  uint32_t samples_max = 10;
  uint64_t sample_bytes = 1 << 20;
  // Input of a reduce task, if the job does not say how many reducers it wants.
  uint64_t reduce_bytes = 64 << 20;
};

class Coordinator {
 public:
  // Proposes a command to the controller's log. Calls back, never before it has returned, with the
  // result once the command is applied, or an error. After UNAVAILABLE it may still be applied.
  using Propose = std::function<void(const Command&, std::function<void(absl::StatusOr<Result>)>)>;
  // From sorted sample keys at most `partitions` - 1 rising splitters.
  using ChooseSplitters =
      std::function<std::vector<std::string>(const std::vector<std::string>&, uint32_t)>;

  // All pointers outlive the coordinator. The port never calls back before a call has returned.
  // `term` is the leader's: higher than that of any earlier coordinator.
  Coordinator(uint64_t term, MonotonicTime now, const State* state, Port* port, Propose propose,
              const FunctionCatalog* catalog, ChooseSplitters choose_splitters,
              CoordinatorOptions options);
  // Callbacks that come later do nothing.
  ~Coordinator() { *alive_ = false; }
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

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

  // Whether stores may still run attempts of the job that this leader has not heard of. Attempts of
  // jobs that started under this leader are all known.
  bool Waits(JobId job, MonotonicTime now) const {
    return now < began_ + options_.lease && inherited_.count(job) != 0;
  }
  const std::map<AttemptId, Attempt>& attempts() const { return attempts_; }
  const AttemptLog& attempt_log() const { return attempt_log_; }

 private:
  struct Worker {
    uint64_t incarnation = 0;
    uint64_t number = 0;
    MonotonicTime heard = kLongAgo;
    uint32_t slots = 0;
    bool told_files = false;
  };

  // coordinator_steps.cc: what a job needs next.
  void Drive(JobId id, const Entry& entry);
  void StartJobs();
  void StartJob(JobId id, Timestamp at);
  void NotStarted(JobId id, const absl::Status& status);
  void Plan(JobId id, const Entry& entry);
  void CutInput(JobId id);
  void PlanQuery(JobId id, const std::vector<InputTable>& tables);
  void PlanPart(JobId id, std::shared_ptr<std::vector<Slice>> slices, size_t first);
  uint32_t ReducersFor(const Entry& entry, const std::vector<Slice>& slices) const;
  void ChooseSplit(JobId id, const Entry& entry);
  void Stage(JobId id, const Entry& entry);
  void OnStaged(JobId id, const std::vector<Port::Winner>& winners, const Staged& staged);
  void Publish(JobId id, const Entry& entry);
  void Sweep(JobId id, const Entry& entry);
  void SweepTasks(JobId id);
  void EndJob(JobId id, JobState state, const std::string& reason);
  void CheckDeadline(JobId id, const Entry& entry);
  void LoseSilent(JobId id, const Entry& entry);
  void Lose(JobId id, std::vector<AttemptId> attempts);
  Command JobCommand(CommandKind kind, JobId id) const;
  // Begins a step of the job. The returned callback repeats the step after a failure.
  template <class T>
  std::function<void(absl::StatusOr<T>)> Then(JobId id, std::function<void(const T&)> next);
  void ProposeStep(const Command& command, std::function<void(const Result&)> next);

  // coordinator_standing.cc
  void LookForChanges(JobId id, const Entry& entry);
  void CompareTables(const Command& command);
  void CompareInput(const Command& command);
  void CompareOutput(const Command& command);
  void Renew(Command command);

  // coordinator_poll.cc: what stores say.
  Worker* Hear(const Poll& poll);
  void TakeFiles(StoreId store, const std::vector<AttemptId>& files);
  void TakeRunning(const Poll& poll, PollAnswer* answer);
  void TakeResult(StoreId store, const AttemptResult& result, PollAnswer* answer);
  // Whether the result is settled, so that the store need not tell it again.
  bool TakeDone(StoreId store, const Entry& entry, const AttemptResult& result);
  void TakeFailure(StoreId store, const Entry& entry, const AttemptResult& result);
  void TakeBadRecord(const Entry& entry, const AttemptResult& result);
  bool TakeLostSources(const Entry& entry, const AttemptResult& result);
  // Whether the crash is settled, as above.
  bool TakeCrash(StoreId store, const Entry& entry, const AttemptResult& result);
  void CountFailure(StoreId store, const Entry& entry, const AttemptResult& result);
  void TellDrops(const Poll& poll, PollAnswer* answer) const;
  bool IsWanted(const AttemptId& id, const Attempt& attempt) const;
  void Remove(std::map<AttemptId, Attempt>::iterator it);
  void RemoveOf(StoreId store);
  // The store was silent for a lease: its attempts are given to other stores.
  void GiveUp(StoreId store);
  bool IsSilent(StoreId store, Duration silence) const;

  // coordinator_assign.cc: which store runs which task.
  void Assign(const Poll& poll, PollAnswer* answer);
  // Whether the job is in a phase with tasks, and below its limit of attempts.
  bool TakesAttempts(JobId id, const Entry& entry) const;
  JobId NextJob(const std::set<JobId>& without) const;
  std::optional<TaskId> NextTask(JobId id, const Entry& entry, StoreId store);
  std::optional<TaskId> NextBackup(JobId id, const Entry& entry, StoreId store);
  void FillWaiting(JobId id, const Entry& entry, JobRun* run);
  bool IsWaiting(JobId id, const Entry& entry, const TaskId& task) const;
  bool MayRunHere(JobId id, const Entry& entry, const TaskId& task, StoreId store) const;
  // The silent stores that ran the task, if it must wait for one of them: its last two stores are
  // silent or crashed, so a third could crash too. Else empty.
  std::vector<StoreId> WaitsFor(JobId id, const Entry& entry, const TaskId& task) const;
  // Suspects are tasks that may have crashed a store: Entry::suspects.
  bool RunsSuspect(StoreId store) const;
  std::optional<std::pair<JobId, TaskId>> NextSuspect(StoreId store) const;
  bool IsNear(const Entry& entry, const TaskId& task, StoreId store) const;
  Assignment Begin(JobId id, const Entry& entry, const TaskId& task, StoreId store, bool backup);
  std::vector<uint32_t> SampleTasks(const Entry& entry) const;
  // The attempts of a task are [first, last).
  std::map<AttemptId, Attempt>::const_iterator First(JobId id, const TaskId& task) const;
  bool HasAttempt(JobId id, const TaskId& task) const;

  // coordinator_status.cc
  uint64_t TaskBytes(const Entry& entry, const TaskId& task) const;
  PhaseStatus StatusOf(JobId id, const Entry& entry, Phase phase);
  // What keeps a running job waiting, for people. Empty: nothing.
  std::string WhyWaits(JobId id, const Entry& entry) const;
  uint64_t LeftMillis(JobId id, const Entry& entry, const JobStatus& status);
  void TellMarks(const Poll& poll, PollAnswer* answer);
  void TakeMarks(const Poll& poll);

  const uint64_t term_;
  const MonotonicTime began_;
  const State* const state_;
  Port* const port_;
  const Propose propose_;
  const FunctionCatalog* const catalog_;
  const ChooseSplitters choose_splitters_;
  const CoordinatorOptions options_;

  MonotonicTime now_;
  Timestamp clock_;
  std::set<JobId> inherited_;  // jobs that ran when this leader began
  uint64_t next_attempt_ = (term_ << kAttemptBits) + 1;
  std::map<StoreId, Worker> workers_;
  // Stores that fell silent while they ran attempts, since when, and the tasks of those attempts.
  // Whether such a store crashed is known when it polls again.
  struct Silenced {
    MonotonicTime since;
    std::set<std::pair<JobId, TaskId>> tasks;
  };
  std::map<StoreId, Silenced> silenced_;
  std::map<AttemptId, Attempt> attempts_;
  AttemptLog attempt_log_;
  std::map<JobId, JobRun> runs_;
  std::set<AttemptId> proposed_;  // kComplete and kCrashed commands without an answer
  bool starting_ = false;
  MonotonicTime forget_at_ = kLongAgo;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::jobs
