// Polls of stores, and what follows from them.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/coordinator.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {

std::optional<PollAnswer> Coordinator::OnPoll(const Poll& poll, MonotonicTime now) {
  now_ = std::max(now_, now);
  Worker* worker = Hear(poll);
  if (worker == nullptr) return std::nullopt;
  PollAnswer answer;
  answer.term = term_;
  answer.number = poll.number;
  if (poll.files) TakeFiles(poll.store, *poll.files);
  worker->told_files |= poll.files.has_value();
  answer.tell_files = !worker->told_files;
  TakeMarks(poll);
  TakeRunning(poll, &answer);
  for (const AttemptResult& result : poll.finished) TakeResult(poll.store, result, &answer);
  if (worker->told_files) Assign(poll, &answer);
  TellDrops(poll, &answer);
  TellMarks(poll, &answer);
  return answer;
}

// Null if the poll is outdated.
Coordinator::Worker* Coordinator::Hear(const Poll& poll) {
  Worker& worker = workers_[poll.store];
  if (poll.incarnation < worker.incarnation) return nullptr;
  if (poll.incarnation > worker.incarnation) {
    RemoveOf(poll.store);
    worker = Worker();
    worker.incarnation = poll.incarnation;
  }
  if (poll.number <= worker.number) return nullptr;
  worker.number = poll.number;
  worker.heard = now_;
  // If the store crashed, this poll says so.
  silenced_.erase(poll.store);
  worker.slots = poll.slots;
  return &worker;
}

// Declares outputs lost that are on this store according to the log, and are not there.
void Coordinator::TakeFiles(StoreId store, const std::vector<AttemptId>& files) {
  std::set<AttemptId> there(files.begin(), files.end());
  for (const auto& [id, entry] : state_->jobs()) {
    std::vector<AttemptId> lost = entry.NeededAmong(id, [&](const AttemptId& file, StoreId holder) {
      return holder == store && !there.contains(file);
    });
    if (!lost.empty()) Lose(id, std::move(lost));
  }
}

// Forgets attempts that the store does not list any more: they were cancelled there, or the answer
// that assigned them was lost.
void Coordinator::TakeRunning(const Poll& poll, PollAnswer* answer) {
  std::set<AttemptId> told;
  for (const AttemptResult& result : poll.finished) told.insert(result.id);
  for (const RunningAttempt& running : poll.running) {
    told.insert(running.id);
    auto it = attempts_.find(running.id);
    const Entry* entry = state_->Find(running.id.job);
    if (it == attempts_.end()) {
      Attempt adopted;
      adopted.store = poll.store;
      adopted.begun = now_;
      adopted.adopted = true;
      const Task* task = entry == nullptr ? nullptr : entry->Find(running.id.task);
      if (task != nullptr) adopted.skipped = task->skipped.size();
      if (HasAttempt(running.id.job, running.id.task) || !IsWanted(running.id, adopted)) {
        answer->cancel.push_back(running.id);
        continue;
      }
      it = attempts_.emplace(running.id, adopted).first;
      ++runs_[running.id.job].running;
    }
    it->second.bytes_done = std::max(it->second.bytes_done, running.bytes_done);
    if (IsWanted(it->first, it->second)) continue;
    answer->cancel.push_back(it->first);
    Remove(it);
  }
  for (auto it = attempts_.begin(); it != attempts_.end();) {
    auto next = std::next(it);
    if (it->second.store == poll.store && told.count(it->first) == 0) Remove(it);
    it = next;
  }
}

bool Coordinator::IsWanted(const AttemptId& id, const Attempt& attempt) const {
  const Entry* entry = state_->Find(id.job);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return false;
  const Task* task = entry->Find(id.task);
  if (task == nullptr || !entry->job.planned) return false;
  if (id.task.phase == Phase::kSample) {
    auto run = runs_.find(id.job);
    bool known = run != runs_.end() && run->second.samples.count(id.task.number) != 0;
    return entry->phase() == Phase::kSample && !known;
  }
  return !task->available && id.number > task->over_upto && attempt.skipped == task->skipped.size();
}

void Coordinator::TakeResult(StoreId store, const AttemptResult& result, PollAnswer* answer) {
  const Entry* entry = state_->Find(result.id.job);
  bool runs = entry != nullptr && entry->job.state == JobState::kRunning && entry->job.planned &&
              entry->Find(result.id.task) != nullptr;
  auto it = attempts_.find(result.id);
  attempt_log_.End(result.id,
                   result.outcome == Outcome::kDone ? JobState::kDone : JobState::kFailed, now_,
                   result.reason.empty() ? result.bad.reason : result.reason);
  if (runs && IsCrash(result.outcome)) {
    if (!TakeCrash(store, *entry, result)) return;
  } else if (runs && result.outcome == Outcome::kDone) {
    if (it != attempts_.end() && !it->second.finished) {
      double seconds = std::chrono::duration<double>(now_ - it->second.begun).count();
      auto& rates = runs_[result.id.job].stages[entry->StageOf(result.id.task)].rates;
      uint64_t bytes = TaskBytes(*entry, result.id.task);
      if (seconds > 0 && rates.size() < 1'000)
        rates.push_back(static_cast<double>(bytes) / seconds);
    }
    if (!TakeDone(store, *entry, result)) return;
  } else if (runs && it != attempts_.end()) {
    // Of an unknown attempt the failure was counted already, or an earlier leader began it.
    TakeFailure(store, *entry, result);
    it = attempts_.find(result.id);
  }
  answer->settled.push_back(result.id);
  if (it != attempts_.end()) Remove(it);
}

bool Coordinator::TakeDone(StoreId store, const Entry& entry, const AttemptResult& result) {
  JobRun& run = runs_[result.id.job];
  if (result.id.task.phase == Phase::kSample) {
    run.samples.emplace(result.id.task.number, result.sample);
    return true;
  }
  const Task& task = *entry.Find(result.id.task);
  bool taken = !task.available && result.id.number > task.over_upto &&
               result.output.skipped == task.skipped.size();
  if (!taken) return true;
  auto it = attempts_.find(result.id);
  if (it != attempts_.end() && !it->second.finished) {
    it->second.finished = true;
    --run.running;
  }
  if (!proposed_.insert(result.id).second) return false;
  Command command = JobCommand(CommandKind::kComplete, result.id.job);
  command.task = result.id.task;
  command.output = result.output;
  command.output.store = store;
  command.output.attempt = result.id.number;
  command.skipped = result.skipped;
  propose_(command, [this, id = result.id,
                     alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<Result>&) {
    auto held = alive.lock();
    if (held != nullptr && *held) proposed_.erase(id);
  });
  return false;
}

void Coordinator::TakeFailure(StoreId store, const Entry& entry, const AttemptResult& result) {
  // To wait would not change a record.
  if (result.outcome == Outcome::kBadRecord) return TakeBadRecord(entry, result);
  runs_[result.id.job].tasks[result.id.task].not_before = now_ + options_.task_pause;
  switch (result.outcome) {
    case Outcome::kFetchFailed:
      if (TakeLostSources(entry, result)) return;
      break;
    default: break;
  }
  CountFailure(store, entry, result);
}

// A record that failed twice is skipped, and its failures don't count against the task. Failures of
// records that are bad only sometimes are limited.
void Coordinator::TakeBadRecord(const Entry& entry, const AttemptResult& result) {
  TaskRun& run = runs_[result.id.job].tasks[result.id.task];
  uint32_t hits = ++run.bad_hits[result.bad.key];
  ++run.loose_hits;
  if (hits >= options_.bad_hits) {
    run.loose_hits -= std::min(run.loose_hits, hits);
    Command command = JobCommand(CommandKind::kSkip, result.id.job);
    // The map task of a sampled slice will read the same record.
    command.task = result.id.task;
    if (command.task.phase == Phase::kSample) command.task.phase = Phase::kMap;
    command.bad = result.bad;
    command.bad.reason.resize(std::min(command.bad.reason.size(), kReasonBytesMax));
    // An attempt that begins before the log has it would meet the record again.
    run.not_before = now_ + options_.task_pause;
    return propose_(command, [this, task = result.id.task, job = result.id.job,
                              alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<Result>&) {
      auto held = alive.lock();
      if (held != nullptr && *held) runs_[job].tasks[task].not_before = kLongAgo;
    });
  }
  uint32_t most = options_.bad_hits * Effective(entry.spec->limits, state_->settings()).attempts;
  if (run.loose_hits <= most) return;
  EndJob(result.id.job, JobState::kFailed,
         absl::StrCat(ToString(result.id.task), " reported ", run.loose_hits,
                      " bad records that did not fail again; the last one: ",
                      Printable(result.bad.key), ": ", result.bad.reason));
}

// Whether other tasks' outputs caused the failure, because they are lost or were replaced. Then it
// does not count against the task.
bool Coordinator::TakeLostSources(const Entry& entry, const AttemptResult& result) {
  JobRun& run = runs_[result.id.job];
  std::vector<AttemptId> lost;
  for (const LostSource& source : result.lost) {
    const Task* task = entry.Find(source.task());
    if (task == nullptr || !task->available || task->output->attempt != source.attempt) continue;
    StoreId store = task->output->store;
    uint32_t hits = ++run.tasks[source.task()].unreachable_hits[source.attempt];
    bool gone = source.damaged || IsSilent(store, options_.lease);
    if (!gone && hits < options_.unreachable_hits) continue;
    run.tasks[source.task()].avoid.insert(store);
    lost.push_back({result.id.job, source.task(), source.attempt});
  }
  if (!lost.empty()) Lose(result.id.job, std::move(lost));
  return !result.lost.empty();
}

void Coordinator::CountFailure(StoreId store, const Entry& entry, const AttemptResult& result) {
  TaskRun& task = runs_[result.id.job].tasks[result.id.task];
  ++task.failures;
  uint32_t most = Effective(entry.spec->limits, state_->settings()).attempts;
  if (!result.permanent && task.failures < most) return;
  std::string tries = result.permanent
                          ? " failed permanently"
                          : absl::StrCat(" failed ", task.failures, " times (limits.attempts is ",
                                         most, "), the last time");
  std::string where = absl::StrCat(ToString(result.id.task), tries, " on store ", store.value());
  std::string reason = absl::StrCat(where, ": ", result.reason);
  // The user of a query knows no tasks, and a permanent error does not depend on the store.
  if (entry.spec->query)
    reason = result.permanent ? result.reason : absl::StrCat(result.reason, " (", where, ")");
  EndJob(result.id.job, JobState::kFailed, reason);
}

void Coordinator::TellDrops(const Poll& poll, PollAnswer* answer) const {
  for (JobId id : poll.jobs) {
    const Entry* entry = state_->Find(id);
    // A job that this leader does not know may be known to a later leader.
    if (entry == nullptr && id >= state_->ids().next_job) continue;
    bool rests = entry != nullptr && entry->job.IsResting();
    if (entry != nullptr && !IsOver(entry->job.state) && !rests) continue;
    Drop drop{id, {}};
    bool keeps =
        entry != nullptr && entry->job.state == JobState::kDone && entry->spec->output.IsFiles();
    if (keeps || rests) {
      TaskRange kept = rests ? TaskRange{Phase::kMap, 0, entry->job.maps} : entry->last_stage();
      uint32_t number = kept.first;
      for (const Task& task : entry->TasksIn(kept)) {
        bool here = task.output && task.output->store == poll.store;
        if (here) drop.keep.push_back({id, {kept.phase, number}, task.output->attempt});
        ++number;
      }
    }
    answer->drop.push_back(std::move(drop));
  }
}

}  // namespace kvd::jobs
