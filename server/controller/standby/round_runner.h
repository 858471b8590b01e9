// Has the standby's groups copy the spans of one round, and repeats failed tasks. Lives on the
// store's loop.
#pragma once

#include <list>
#include <map>

#include "server/cluster/routing/task_call.h"
#include "server/cluster/standby/spans.h"
#include "server/controller/standby/standby_context.h"

namespace kvd::node {

class RoundRunner {
 public:
  using PullFor = std::function<internal::v1::PullVersions(GroupId)>;

  // `pull_for` returns the source of a group's next task, and `versions.after`. `on_progress` is
  // called when a task has ended, and may destroy the runner.
  RoundRunner(const StandbyContext* context, internal::v1::StandbyRound round, PullFor pull_for,
              std::function<void(const absl::Status&)> on_progress);

  // Starts the tasks that are due. Requires: all groups have the round's epoch.
  void Tick();

  // Whether it belongs to this record's round.
  bool Runs(const StandbyRecord& record) const;
  bool done() const { return waiting_.empty() && tasks_.empty(); }
  Spans Remaining() const;
  uint64_t bytes() const { return bytes_; }
  MonotonicTime began() const { return began_; }
  // The oldest failure of a group that has not succeeded since.
  StandbyProblem problem() const;

 private:
  struct Pull {
    GroupId group;
    Spans spans;
    BackupTaskCall call;
  };
  struct Failure {
    StandbyProblem problem;
    MonotonicTime retry_at;
  };

  // Divides the spans among the group's free slots.
  void Start(GroupId group, const Spans& spans, size_t slots);
  void OnOutcome(std::list<Pull>::iterator task, const BackupTaskOutcome& outcome);

  const StandbyContext& context_;
  const PullFor pull_for_;
  const std::function<void(const absl::Status&)> on_progress_;
  const GroupRole role_ = context_.record().role();
  const internal::v1::StandbyRound round_;
  const MonotonicTime began_ = context_.loop->Now();
  Spans waiting_ = round_.remaining();  // in any order
  uint64_t bytes_ = round_.bytes();
  std::list<Pull> tasks_;
  std::map<GroupId, Failure> failures_;
};

}  // namespace kvd::node
