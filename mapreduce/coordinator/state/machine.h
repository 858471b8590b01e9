// The replicated state machine of jobs. The same commands give the same state on every replica. The
// leader's Coordinator decides and proposes commands; the machine refuses those that would break an
// invariant. It shares the controller's group with shardctrler's machine (storage::MachineSet).
#pragma once

#include "mapreduce/coordinator/state/command.h"
#include "mapreduce/coordinator/state/state.h"

namespace kvd::jobs {

class JobsMachine : public RecordMachine {
 public:
  const State& state() const { return state_; }

  absl::Status Load(const RecordReader& reader, Timestamp at) override;
  // Returns an encoded Result.
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& position,
                                    RecordSink* records) override;

 private:
  // Arguments of a handler beside the command.
  struct Context {
    Timestamp now;
    RecordSink* records;
    bool shares;    // Command::shares
    bool recovers;  // Command::recovers
  };

  absl::Status Handle(const Command& command, const Context& context, Result* result);
  absl::Status HandleJob(const Command& command, const Context& context, Result* result);

  absl::Status Submit(const Command& command, const Context& context, Result* result);
  absl::Status CheckSubmit(const JobSpec& spec, const Context& context) const;
  absl::Status CheckPrefix(const JobSpec& spec, JobId ignored) const;
  void Grant(const Command& command, const Context& context, Result* result);
  absl::Status Start(const Command& command, const Context& context, Result* result);
  absl::Status ToFiles(const Command& command, const Context& context);
  absl::Status Decide(const Command& command, const Context& context);
  absl::Status EndJob(const Command& command, const Context& context);
  absl::Status Swept(const Command& command, const Context& context, Result* result);
  void Forget(const Context& context);
  void Finish(JobId id, JobState state, const std::string& reason, const Context& context);
  // Ends the job, or only the current run of a continuous job that has published an output.
  void Fail(JobId id, const std::string& reason, const Context& context);

  // RESOURCE_EXHAUSTED if the job may not run yet.
  absl::Status CheckRoom(const JobSpec& spec, const Context& context) const;

  // machine_standing.cc
  void EndRun(const Command& command, const Context& context);
  void FailRun(JobId id, const std::string& reason, const Context& context);
  void DiscardPlan(JobId id, const Context& context, Job* job);
  absl::Status Renew(const Command& command, const Context& context);
  void ResetTasks(const Command& command, const Context& context, Job* job);

  // machine_drop.cc
  // The continuous job that a DROP statement cancels; 0: none. Fails if the statement is refused.
  absl::StatusOr<JobId> ViewToDrop(const JobSpec& spec) const;
  void CancelView(JobId view, JobId drop, const Context& context);
  void NoteDropped(JobId drop, Timestamp at, const Context& context);

  // machine_tasks.cc
  absl::Status SetTables(const Command& command, const Context& context);
  void PutTables(const Command& command, const Context& context);
  absl::Status SetGraph(const Command& command, const Context& context);
  absl::Status Plan(const Command& command, const Context& context);
  absl::Status FinishPlan(const Command& command, const Context& context);
  absl::Status Splitters(const Command& command, const Context& context);
  absl::Status Complete(const Command& command, const Context& context);
  absl::Status CheckComplete(const Entry& entry, const Command& command) const;
  absl::Status Lost(const Command& command, const Context& context);
  absl::Status Skip(const Command& command, const Context& context);
  // Adds bad records to those that the task skips. False: they were too many, and the job failed.
  bool AddSkipped(JobId id, const TaskId& name, const std::vector<BadRecord>& records,
                  const Context& context, Task* task);
  absl::Status Crashed(const Command& command, const Context& context);
  // FAILED_PRECONDITION unless the job runs, is planned, and has the task.
  absl::StatusOr<const Entry*> Running(JobId id, const TaskId& task) const;

  State state_;
};

}  // namespace kvd::jobs
