#include "mapreduce/coordinator/attempt_table.h"

#include <algorithm>
#include <utility>

namespace kvd::jobs {

AttemptTable::AttemptTable(const LeaderContext& leader, uint64_t term)
    : leader_(leader), next_attempt_((term << kAttemptBits) + 1) {
  for (const auto& [id, entry] : leader.state->jobs()) {
    // With standing jobs, a leader uses up its term's numbers within months and goes on in later
    // ones.
    next_attempt_ = std::max(next_attempt_, entry.job.standing.fence + (1 << (kAttemptBits - 1)));
  }
}

bool AttemptTable::HasAttempt(JobId id, const TaskId& task) const {
  auto it = First(id, task);
  return it != attempts_.end() && it->first.job == id && it->first.task == task;
}

const JobRun& AttemptTable::run(JobId id) const {
  auto it = runs_.find(id);
  return it == runs_.end() ? no_run_ : it->second;
}

std::optional<Duration> AttemptTable::Waited(JobId id, const Entry& entry) const {
  const Job& job = entry.job;
  if (job.state == JobState::kPending && !job.IsResting()) return leader_.Since(job.submitted);
  if (job.state != JobState::kRunning || !job.planned || run(id).running > 0) return std::nullopt;
  if (entry.phase() == Phase::kPublish) return std::nullopt;
  return std::min(leader_.Since(job.started),
                  leader_.now - std::max(leader_.began, run(id).released_at));
}

void AttemptTable::ReleaseSlot(const Attempt& attempt, JobRun* run) const {
  --run->running;
  run->usage.held += leader_.now - attempt.begun;
  run->released_at = leader_.now;
}

AttemptTable::Iterator AttemptTable::Add(const AttemptId& id, const Attempt& attempt) {
  ++runs_[id.job].running;
  return attempts_.emplace(id, attempt).first;
}

void AttemptTable::NoteProgress(const AttemptId& id, uint64_t bytes_done) {
  uint64_t& known = attempts_.at(id).bytes_done;
  known = std::max(known, bytes_done);
}

void AttemptTable::Finish(const AttemptId& id) {
  auto it = attempts_.find(id);
  if (it == attempts_.end() || it->second.finished) return;
  it->second.finished = true;
  ReleaseSlot(it->second, &runs_[id.job]);
}

void AttemptTable::Remove(Iterator it) {
  auto run = runs_.find(it->first.job);
  if (run != runs_.end()) {
    if (!it->second.finished) ReleaseSlot(it->second, &run->second);
    if (run->second.waiting_stage.Contains(it->first.task)) {
      run->second.waiting.insert(it->first.task.number);
    }
    run->second.tasks[it->first.task].waits_since = leader_.now;
  }
  log_.End(it->first, JobState::kCancelled, leader_.now);
  attempts_.erase(it);
}

void AttemptTable::RemoveOf(StoreId store) {
  RemoveIf([store](const AttemptId&, const Attempt& attempt) { return attempt.store == store; });
}

void AttemptTable::Prune() {
  RemoveIf([this](const AttemptId& id, const Attempt&) {
    const Entry* entry = leader_.state->Find(id.job);
    return entry == nullptr || entry->job.state != JobState::kRunning;
  });
  leader_.ForgetErased(&runs_);
}

void AttemptTable::Lose(JobId id, std::vector<AttemptId> attempts) {
  Command command = leader_.JobCommand(CommandKind::kLost, id);
  if (attempts.size() > kLostAtOnceMax) attempts.resize(kLostAtOnceMax);
  command.attempts = std::move(attempts);
  leader_.propose(command, leader_.lifetime.Bind([this, id](const absl::StatusOr<Result>&) {
    runs_[id].stale = true;
  }));
}

}  // namespace kvd::jobs
