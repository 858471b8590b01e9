// Runs one step of each job at a time: a call of the port, or a proposal. A failed step is
// repeated after a pause.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "mapreduce/coordinator/leader_context.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/types/error.h"

namespace kvd::jobs {

class JobSteps {
 public:
  explicit JobSteps(const LeaderContext& leader) : leader_(leader) {}

  bool IsBusy(JobId id) { return steps_[id].busy; }
  bool IsPaused(JobId id) { return leader_.now < steps_[id].retry_at; }
  // Why the last step failed. Empty if it succeeded.
  const std::string& LastError(JobId id) { return steps_[id].error; }

  // Begins a step of the job. The returned callback repeats the step after a failure.
  template <class T>
  std::function<void(absl::StatusOr<T>)> Then(JobId id, std::function<void(const T&)> next) {
    steps_[id].busy = true;
    return leader_.lifetime.Bind(
        [this, id, next = std::move(next)](const absl::StatusOr<T>& answer) {
          auto it = steps_.find(id);
          if (it == steps_.end()) return;
          Step& step = it->second;
          step.busy = false;
          if (answer.ok()) {
            step.failures = 0;
            step.error.clear();
            return next(*answer);
          }
          BackOff(id, answer.status());
          // A retry would fail too: on a full disk, the job's own files may take most of the space.
          if (absl::IsInvalidArgument(answer.status()) ||
              ReasonOf(answer.status()) == ErrorReason::kDiskFull) {
            EndJob(id, JobState::kFailed, step.error);
          }
        });
  }

  void ProposeStep(const Command& command, std::function<void(const Result&)> next) {
    leader_.propose(command, Then<Result>(command.job, std::move(next)));
  }

  // Records a failure, and doubles the pause before the next step.
  void BackOff(JobId id, const absl::Status& status) {
    Step& step = steps_[id];
    const Backoff backoff{leader_.options.retry_after_min, leader_.options.retry_after_max};
    step.retry_at = leader_.now + backoff.Delay(step.failures++);
    step.error = std::string(FromAbsl(status.message()));
  }

  // Not a step: it ends the job even while a step is in progress.
  void EndJob(JobId id, JobState state, const std::string& reason) {
    Step& step = steps_[id];
    if (leader_.now < step.end_at) return;
    step.end_at = leader_.now + leader_.options.retry_after_max;
    Command command = leader_.JobCommand(CommandKind::kEnd, id);
    command.state = state;
    command.text = reason.substr(0, kReasonBytesMax);
    leader_.propose(command, [](const absl::StatusOr<Result>&) {});
  }

  void Pause(JobId id, Duration pause) { steps_[id].retry_at = leader_.now + pause; }
  void Reset(JobId id) { steps_[id] = Step(); }
  void Prune() { leader_.ForgetErased(&steps_); }

 private:
  struct Step {
    bool busy = false;  // a call or a proposal is in progress
    MonotonicTime retry_at = kLongAgo;
    uint32_t failures = 0;  // in a row
    std::string error;
    MonotonicTime end_at = kLongAgo;  // the job's end is not proposed again before this time
  };

  const LeaderContext& leader_;
  std::map<JobId, Step> steps_;
};

}  // namespace kvd::jobs
