#include "mapreduce/coordinator/attempt_reports.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {

// Declares outputs lost that are on this store according to the log, and are not there.
void AttemptReports::TakeFiles(StoreId store, const std::vector<AttemptId>& files) {
  std::set<AttemptId> there(files.begin(), files.end());
  for (const auto& [id, entry] : leader_.state->jobs()) {
    std::vector<AttemptId> lost = entry.NeededAmong(id, [&](const AttemptId& file, StoreId holder) {
      return holder == store && !there.contains(file);
    });
    if (!lost.empty()) attempts_->Lose(id, std::move(lost));
  }
}

// Forgets attempts that the store does not list any more: they were cancelled there, or the answer
// that assigned them was lost.
void AttemptReports::TakeRunning(const Poll& poll, PollAnswer* answer) {
  std::set<AttemptId> told;
  for (const AttemptResult& result : poll.finished) told.insert(result.id);
  for (const RunningAttempt& running : poll.running) {
    told.insert(running.id);
    auto it = attempts_->all().find(running.id);
    const Entry* entry = leader_.state->Find(running.id.job);
    if (it == attempts_->all().end()) {
      Attempt adopted;
      adopted.store = poll.store;
      adopted.begun = leader_.now;
      adopted.adopted = true;
      const Task* task = entry == nullptr ? nullptr : entry->Find(running.id.task);
      if (task != nullptr) adopted.skipped = task->skipped.size();
      if (attempts_->HasAttempt(running.id.job, running.id.task) ||
          !IsWanted(running.id, adopted)) {
        answer->cancel.push_back(running.id);
        continue;
      }
      it = attempts_->Add(running.id, adopted);
    }
    attempts_->NoteProgress(running.id, running.bytes_done);
    if (IsWanted(it->first, it->second)) continue;
    answer->cancel.push_back(it->first);
    attempts_->Remove(it);
  }
  attempts_->RemoveIf([&](const AttemptId& id, const Attempt& attempt) {
    return attempt.store == poll.store && told.count(id) == 0;
  });
}

bool AttemptReports::IsWanted(const AttemptId& id, const Attempt& attempt) const {
  const Entry* entry = leader_.state->Find(id.job);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return false;
  const Task* task = entry->Find(id.task);
  if (task == nullptr || !entry->job.planned) return false;
  if (id.task.phase == Phase::kSample) {
    bool known = attempts_->run(id.job).samples.count(id.task.number) != 0;
    return entry->phase() == Phase::kSample && !known;
  }
  return !task->available && id.number > task->over_upto && attempt.skipped == task->skipped.size();
}

void AttemptReports::TakeResult(StoreId store, const AttemptResult& result, PollAnswer* answer) {
  const Entry* entry = leader_.state->Find(result.id.job);
  bool runs = entry != nullptr && entry->job.state == JobState::kRunning && entry->job.planned &&
              entry->Find(result.id.task) != nullptr;
  auto it = attempts_->all().find(result.id);
  attempts_->log().End(result.id,
                       result.outcome == Outcome::kDone ? JobState::kDone : JobState::kFailed,
                       leader_.now, result.reason.empty() ? result.bad.reason : result.reason);
  if (runs && IsCrash(result.outcome)) {
    if (!TakeCrash(store, *entry, result)) return;
  } else if (runs && result.outcome == Outcome::kDone) {
    if (it != attempts_->all().end() && !it->second.finished) {
      double seconds = std::chrono::duration<double>(leader_.now - it->second.begun).count();
      auto& rates =
          attempts_->MutableRun(result.id.job).stages[entry->StageOf(result.id.task)].rates;
      uint64_t bytes = leader_.TaskBytes(*entry, result.id.task);
      if (seconds > 0 && rates.size() < 1'000)
        rates.push_back(static_cast<double>(bytes) / seconds);
    }
    if (!TakeDone(store, *entry, result)) return;
  } else if (runs && it != attempts_->all().end()) {
    // Of an unknown attempt the failure was counted already, or an earlier leader began it.
    TakeFailure(store, *entry, result);
    it = attempts_->all().find(result.id);
  }
  answer->settled.push_back(result.id);
  if (it != attempts_->all().end()) attempts_->Remove(it);
}

bool AttemptReports::TakeDone(StoreId store, const Entry& entry, const AttemptResult& result) {
  if (result.id.task.phase == Phase::kSample) {
    attempts_->MutableRun(result.id.job).samples.emplace(result.id.task.number, result.sample);
    return true;
  }
  const Task& task = *entry.Find(result.id.task);
  bool taken = !task.available && result.id.number > task.over_upto &&
               result.output.skipped == task.skipped.size();
  if (!taken) return true;
  attempts_->Finish(result.id);
  if (!proposed_.insert(result.id).second) return false;
  Command command = leader_.JobCommand(CommandKind::kComplete, result.id.job);
  command.task = result.id.task;
  command.output = result.output;
  command.output.store = store;
  command.output.attempt = result.id.number;
  command.skipped = result.skipped;
  ProposeOutcome(result.id, command);
  return false;
}

// Until the log knows of the crash the task does not run: the next crash must be counted with it.
bool AttemptReports::TakeCrash(StoreId store, const Entry& entry, const AttemptResult& result) {
  TaskId task = CodeTask(result.id.task);
  const Task& known = *entry.Find(task);
  bool logged = std::any_of(known.crashes.begin(), known.crashes.end(),
                            [&](const Crash& crash) { return crash.attempt == result.id.number; });
  bool settled = logged || known.available;
  MonotonicTime& not_before = attempts_->MutableRun(result.id.job).tasks[result.id.task].not_before;
  not_before = leader_.now + (settled ? leader_.options.task_pause : leader_.options.lease);
  if (settled || !proposed_.insert(result.id).second) return settled;
  Command command = leader_.JobCommand(CommandKind::kCrashed, result.id.job);
  command.task = task;
  command.crash = {store, result.id.number, result.outcome == Outcome::kCrashed,
                   result.reason.substr(0, kCrashReasonBytesMax)};
  ProposeOutcome(result.id, command);
  return false;
}

void AttemptReports::ProposeOutcome(const AttemptId& id, const Command& command) {
  leader_.propose(command, leader_.lifetime.Bind(
                               [this, id](const absl::StatusOr<Result>&) { proposed_.erase(id); }));
}

void AttemptReports::TakeFailure(StoreId store, const Entry& entry, const AttemptResult& result) {
  // To wait would not change a record.
  if (result.outcome == Outcome::kBadRecord) return TakeBadRecord(entry, result);
  attempts_->MutableRun(result.id.job).tasks[result.id.task].not_before =
      leader_.now + leader_.options.task_pause;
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
void AttemptReports::TakeBadRecord(const Entry& entry, const AttemptResult& result) {
  TaskRun& run = attempts_->MutableRun(result.id.job).tasks[result.id.task];
  uint32_t hits = ++run.bad_hits[result.bad.key];
  ++run.loose_hits;
  if (hits >= leader_.options.bad_hits) {
    run.loose_hits -= std::min(run.loose_hits, hits);
    Command command = leader_.JobCommand(CommandKind::kSkip, result.id.job);
    // The map task of a sampled slice will read the same record.
    command.task = result.id.task;
    if (command.task.phase == Phase::kSample) command.task.phase = Phase::kMap;
    command.bad = result.bad;
    command.bad.reason.resize(std::min(command.bad.reason.size(), kReasonBytesMax));
    // An attempt that begins before the log has it would meet the record again.
    run.not_before = leader_.now + leader_.options.task_pause;
    auto resume = [this, task = result.id.task,
                   job = result.id.job](const absl::StatusOr<Result>&) {
      attempts_->MutableRun(job).tasks[task].not_before = kLongAgo;
    };
    return leader_.propose(command, leader_.lifetime.Bind(resume));
  }
  uint32_t most =
      leader_.options.bad_hits * Effective(entry.spec->limits, leader_.state->settings()).attempts;
  if (run.loose_hits <= most) return;
  steps_->EndJob(result.id.job, JobState::kFailed,
                 absl::StrCat(ToString(result.id.task), " reported ", run.loose_hits,
                              " bad records that did not fail again; the last one: ",
                              Printable(result.bad.key), ": ", result.bad.reason));
}

// Whether other tasks' outputs caused the failure, because they are lost or were replaced. Then it
// does not count against the task.
bool AttemptReports::TakeLostSources(const Entry& entry, const AttemptResult& result) {
  JobRun& run = attempts_->MutableRun(result.id.job);
  std::vector<AttemptId> lost;
  for (const LostSource& source : result.lost) {
    const Task* task = entry.Find(source.task());
    if (task == nullptr || !task->available || task->output->attempt != source.attempt) continue;
    StoreId store = task->output->store;
    uint32_t hits = ++run.tasks[source.task()].unreachable_hits[source.attempt];
    bool gone = source.damaged || workers_->IsSilent(store, leader_.options.lease);
    if (!gone && hits < leader_.options.unreachable_hits) continue;
    run.tasks[source.task()].avoid.insert(store);
    lost.push_back({result.id.job, source.task(), source.attempt});
  }
  if (!lost.empty()) attempts_->Lose(result.id.job, std::move(lost));
  return !result.lost.empty();
}

void AttemptReports::CountFailure(StoreId store, const Entry& entry, const AttemptResult& result) {
  TaskRun& task = attempts_->MutableRun(result.id.job).tasks[result.id.task];
  ++task.failures;
  uint32_t most = Effective(entry.spec->limits, leader_.state->settings()).attempts;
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
  steps_->EndJob(result.id.job, JobState::kFailed, reason);
}

}  // namespace kvd::jobs
