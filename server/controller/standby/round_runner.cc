#include "server/controller/standby/round_runner.h"

#include <algorithm>

#include "server/controller/standby/standby_rules.h"

namespace kvd::node {

RoundRunner::RoundRunner(const StandbyContext* context, internal::v1::StandbyRound round,
                         PullFor pull_for, std::function<void(const absl::Status&)> on_progress)
    : context_(*context),
      pull_for_(std::move(pull_for)),
      on_progress_(std::move(on_progress)),
      round_(std::move(round)) {}

bool RoundRunner::Runs(const StandbyRecord& record) const {
  return record.has_round() && record.role().epoch() == role_.epoch() &&
         record.round().timestamp() == round_.timestamp();
}

void RoundRunner::Tick() {
  const size_t tasks_max = round_.snapshot() ? 4 : 1;
  // The spans of a snapshot are not joined, so that several tasks can share a group's keys.
  std::map<GroupId, Spans> by_group;
  for (Span& span : std::exchange(waiting_, {})) {
    Spans one;
    *one.Add() = std::move(span);
    for (const auto& [group, parts] : SplitByGroup(one, context_.cluster->shards().shards()))
      by_group[group].MergeFrom(parts);
  }
  std::erase_if(failures_, [&](const auto& item) {
    return !by_group.contains(item.first) &&
           std::ranges::count(tasks_, item.first, &Pull::group) == 0;
  });
  for (auto& [group, spans] : by_group) {
    const auto running = static_cast<size_t>(std::ranges::count(tasks_, group, &Pull::group));
    auto failure = failures_.find(group);
    if (running == tasks_max ||
        (failure != failures_.end() && context_.loop->Now() < failure->second.retry_at)) {
      waiting_.MergeFrom(spans);
    } else {
      Start(group, spans, tasks_max - running);
    }
  }
}

void RoundRunner::Start(GroupId group, const Spans& spans, size_t slots) {
  // Keeps a request small, whatever the number of shards.
  constexpr int kSpansMax = 1'000;
  int next = 0;
  for (; slots > 0 && next < spans.size(); --slots) {
    const int share = (spans.size() - next + static_cast<int>(slots) - 1) / static_cast<int>(slots);
    const int end = next + (round_.snapshot() ? 1 + (share - 1) / 4 : std::min(share, kSpansMax));
    auto pull = tasks_.insert(tasks_.end(), {group, {}, nullptr});
    pull->spans = Normalized({spans.begin() + std::exchange(next, end), spans.begin() + end});
    internal::v1::BackupTask task;
    *task.mutable_pull() = pull_for_(group);
    *task.mutable_pull()->mutable_role() = role_;
    internal::v1::VersionRequest* versions = task.mutable_pull()->mutable_versions();
    versions->set_timestamp(round_.timestamp());
    versions->set_snapshot(round_.snapshot());
    *versions->mutable_spans() = pull->spans;
    pull->call = CallBackupTask(context_.loop, context_.caller, group, std::move(task),
                                std::bind_front(&RoundRunner::OnOutcome, this, pull));
  }
  waiting_.Add(spans.begin() + next, spans.end());
}

void RoundRunner::OnOutcome(std::list<Pull>::iterator task, const BackupTaskOutcome& outcome) {
  const MonotonicTime now = context_.loop->Now();
  if (outcome.ok()) {
    waiting_.MergeFrom(outcome->pulled().remaining());
    bytes_ += outcome->pulled().bytes();
    failures_.erase(task->group);
  } else {
    waiting_.MergeFrom(task->spans);
    Failure& failure = failures_[task->group];
    failure.problem.Note(outcome.status(), now);
    failure.retry_at = now + std::clamp<Duration>((now - failure.problem.since) / 4,
                                                  milliseconds(20), std::chrono::seconds(1));
  }
  tasks_.erase(task);
  const auto on_progress = on_progress_;
  on_progress(outcome.status());
}

Spans RoundRunner::Remaining() const {
  Spans spans = waiting_;
  for (const Pull& task : tasks_) spans.MergeFrom(task.spans);
  return spans;
}

StandbyProblem RoundRunner::problem() const {
  StandbyProblem oldest;
  for (const auto& [group, failure] : failures_) {
    if (oldest.error.ok() || failure.problem.since < oldest.since) oldest = failure.problem;
  }
  return oldest;
}

}  // namespace kvd::node
