#include "mapreduce/coordinator/task_assigner.h"

#include <algorithm>

#include "mapreduce/coordinator/locality.h"

namespace kvd::jobs {
namespace {

// Waiting tasks that are checked for data on the polling store.
constexpr size_t kNearLookMax = 128;
// Bytes of assignments in one answer, so that it fits into a message.
constexpr size_t kAnswerBytesMax = 8 << 20;
constexpr size_t kRecentSubmittersMax = 10'000;

size_t BytesOf(const Assignment& a) {
  size_t bytes = 12 * a.sources.size();
  for (const std::string& splitter : a.splitters) bytes += splitter.size();
  return bytes;
}

}  // namespace

void TaskAssigner::Assign(const Poll& poll, PollAnswer* answer) {
  uint32_t taken = 0;
  for (const auto& [id, attempt] : attempts_->all()) {
    taken += attempt.store == poll.store && !attempt.finished;
  }
  // A suspect runs alone on its store, so that a second crash is its own. Until it can begin, the
  // store gets no other attempts.
  if (RunsSuspect(poll.store)) return;
  if (auto suspect = NextSuspect(poll.store)) {
    auto [id, task] = *suspect;
    if (taken > 0 || poll.slots == 0) return;
    answer->start.push_back(
        Begin(id, *leader_.state->Find(id), task, poll.store, /*backup=*/false));
    return;
  }
  size_t bytes = 0;
  while (bytes < kAnswerBytesMax && AssignOne(poll, answer)) bytes += BytesOf(answer->start.back());
}

bool TaskAssigner::AssignOne(const Poll& poll, PollAnswer* answer) {
  const StoreSlots slots = SlotsOf(poll);
  bool full = slots.occupants.size() >= slots.regular;
  // Stores of earlier versions have no threads for spare slots.
  if (full && !leader_.shares) return false;
  const std::vector<SlotOffer> offers = OfferSlot(slots, Contenders());
  // Backups only in regular slots, and only if no job has a waiting task for this store.
  for (bool backup : {false, true}) {
    if (backup && full) break;
    for (const auto& [id, preempts] : offers) {
      const Entry& entry = *leader_.state->Find(id);
      auto task = backup ? NextBackup(id, entry, poll.store) : NextTask(id, entry, poll);
      if (!task) continue;
      if (preempts) Preempt(*preempts, answer);
      answer->start.push_back(Begin(id, entry, *task, poll.store, backup));
      return true;
    }
  }
  return false;
}

void TaskAssigner::Preempt(const AttemptId& id, PollAnswer* answer) {
  // The store processes cancellations before starts, so one response must not have both.
  std::erase_if(answer->start, [&id](const Assignment& started) { return started.id == id; });
  answer->cancel.push_back(id);
  ++attempts_->MutableRun(id.job).usage.preemptions;
  attempts_->log().End(id, JobState::kCancelled, leader_.now, "preempted by another job");
  attempts_->Remove(attempts_->all().find(id));
}

bool TaskAssigner::TakesAttempts(JobId id, const Entry& entry) const {
  if (entry.job.state != JobState::kRunning || leader_.Waits(id, leader_.now)) return false;
  Phase phase = entry.phase();
  if (phase == Phase::kPlan || phase == Phase::kPublish) return false;
  uint32_t most = entry.spec->limits.concurrency;
  return most == 0 || attempts_->run(id).running < most;
}

StoreSlots TaskAssigner::SlotsOf(const Poll& poll) const {
  StoreSlots slots{.regular = poll.slots};
  for (const auto& [id, attempt] : attempts_->all()) {
    const Entry* entry = attempt.store == poll.store ? leader_.state->Find(id.job) : nullptr;
    if (entry == nullptr) continue;
    bool is_short = attempts_->run(id.job).usage.IsShort();
    if (!attempt.finished) {
      slots.occupants.push_back({id, entry->spec->submitter, entry->spec->priority, is_short,
                                 leader_.now - attempt.begun});
    } else if (is_short) {
      slots.resuming = id.job;
    }
  }
  std::sort(slots.occupants.begin(), slots.occupants.end(),
            [](const Occupant& a, const Occupant& b) { return a.id.number < b.id.number; });
  return slots;
}

std::vector<Contender> TaskAssigner::Contenders() const {
  std::vector<Contender> jobs;
  std::map<std::string_view, uint32_t> running;
  for (const auto& [id, entry] : leader_.state->jobs()) {
    if (entry.job.state != JobState::kRunning) continue;
    const JobRun& run = attempts_->run(id);
    running[entry.spec->submitter] += run.running;
    if (!TakesAttempts(id, entry)) continue;
    auto last = last_attempts_.find(entry.spec->submitter);
    jobs.push_back({.id = id,
                    .submitter = entry.spec->submitter,
                    .priority = entry.spec->priority,
                    .usage = run.usage,
                    .running = run.running,
                    .submitter_last_attempt = last == last_attempts_.end() ? 0 : last->second,
                    .age = leader_.Since(entry.job.started),
                    .waited = attempts_->Waited(id, entry).value_or(Duration::zero())});
  }
  for (Contender& job : jobs) job.submitter_running = running[job.submitter];
  return jobs;
}

bool TaskAssigner::IsWaiting(JobId id, const Entry& entry, const TaskId& task) const {
  if (attempts_->HasAttempt(id, task)) return false;
  if (task.phase != Phase::kSample) return !entry.Find(task)->available;
  return attempts_->run(id).samples.count(task.number) == 0;
}

void TaskAssigner::FillWaiting(JobId id, const Entry& entry, JobRun* run) {
  TaskRange stage = entry.current_stage();
  // A proposal that failed may have been applied: look through all tasks now and then.
  bool old = run->waiting.empty() && leader_.now >= run->refill_at;
  if (stage == run->waiting_stage && !run->stale && !old) return;
  run->refill_at = leader_.now + std::chrono::seconds(1);
  run->waiting.clear();
  run->waiting_stage = stage;
  run->stale = false;
  if (stage.phase == Phase::kSample) {
    for (uint32_t task : leader_.SampleTasks(entry)) run->waiting.insert(task);
    return;
  }
  for (uint32_t i = stage.first; i < stage.end(); ++i) {
    if (IsWaiting(id, entry, {stage.phase, i})) run->waiting.insert(i);
  }
}

std::optional<TaskId> TaskAssigner::NextTask(JobId id, const Entry& entry, const Poll& poll) {
  JobRun& run = attempts_->MutableRun(id);
  FillWaiting(id, entry, &run);
  Backlogs backlogs(poll.store);
  size_t looked = 0;
  for (auto it = run.waiting.begin(); it != run.waiting.end() && looked < kNearLookMax;) {
    TaskId task{run.waiting_stage.phase, *it};
    if (!IsWaiting(id, entry, task)) {
      it = run.waiting.erase(it);
      continue;
    }
    ++it;
    ++looked;
    if (!MayRunHere(id, entry, task, poll.store)) continue;
    if (task.phase == Phase::kReduce) return task;
    TaskRun& waits = run.tasks[task];
    if (waits.waits_since == kLongAgo) waits.waits_since = leader_.now;
    backlogs.Add(task, leader_.port->Holders(entry.Find(task)->slice),
                 leader_.now >= waits.waits_since + leader_.options.locality_wait);
  }
  return std::move(backlogs).Choose(
      [&](StoreId holder) { return workers_->SlotsOf(holder).value_or(poll.slots); });
}

// When most tasks of a stage are done, a task at under half the median pace gets a second attempt
// on another store. The first of both that ends counts.
std::optional<TaskId> TaskAssigner::NextBackup(JobId id, const Entry& entry, StoreId store) {
  TaskRange stage = entry.current_stage();
  uint64_t percent = leader_.state->settings()[Setting::kBackupPercent];
  if (stage.phase == Phase::kSample || percent == 0) return std::nullopt;
  uint32_t tasks = stage.count;
  uint32_t done = entry.AvailableIn(stage);
  const StageRun& run = attempts_->MutableRun(id).stages[stage];
  bool nearly = uint64_t{done} * 5 > uint64_t{tasks} * 4 || (tasks > 1 && tasks - done == 1);
  uint64_t most = std::max<uint64_t>(1, tasks * percent / 100);
  if (!nearly || run.rates.empty() || run.backups >= most) return std::nullopt;
  std::vector<double> rates = run.rates;
  auto middle = rates.begin() + static_cast<ptrdiff_t>(rates.size() / 2);
  std::nth_element(rates.begin(), middle, rates.end());
  for (auto it = attempts_->First(id, {stage.phase, stage.first}); it != attempts_->all().end();
       ++it) {
    if (it->first.job != id || !stage.Contains(it->first.task)) break;
    const Attempt& attempt = it->second;
    if (attempt.finished || attempt.store == store) continue;
    if (leader_.now < attempt.begun + leader_.options.backup_after) continue;
    double seconds = std::chrono::duration<double>(leader_.now - attempt.begun).count();
    if (static_cast<double>(attempt.bytes_done) / seconds * 2 >= *middle) continue;
    auto first = attempts_->First(id, it->first.task);
    auto second = std::next(first);
    bool alone = second == attempts_->all().end() || second->first.job != id ||
                 second->first.task != it->first.task;
    // A second attempt of a suspect could crash a second store at the same time.
    const Task& task = *entry.Find(it->first.task);
    if (!alone || task.available || !task.crashes.empty()) continue;
    if (MayRunHere(id, entry, it->first.task, store)) return it->first.task;
  }
  return std::nullopt;
}

// A store whose output of the task was damaged, or that crashed while it ran the task, runs it
// again only if there is no other store.
bool TaskAssigner::MayRunHere(JobId id, const Entry& entry, const TaskId& task,
                              StoreId store) const {
  const std::map<TaskId, TaskRun>& tasks = attempts_->run(id).tasks;
  auto found = tasks.find(task);
  const TaskRun* known = found == tasks.end() ? nullptr : &found->second;
  if (known != nullptr && leader_.now < known->not_before) return false;
  if (!workers_->WaitsFor(id, entry, task).empty()) return false;
  const std::vector<Crash>& crashes = entry.Find(task)->crashes;
  auto is_harmed = [&](StoreId it) {
    return (known != nullptr && known->avoid.count(it) != 0) ||
           std::any_of(crashes.begin(), crashes.end(),
                       [it](const Crash& crash) { return crash.store == it; });
  };
  return !is_harmed(store) || workers_->AllLive(is_harmed);
}

bool TaskAssigner::RunsSuspect(StoreId store) const {
  return std::any_of(attempts_->all().begin(), attempts_->all().end(), [&](const auto& item) {
    const auto& [id, attempt] = item;
    if (attempt.store != store || attempt.finished) return false;
    const Entry* entry = leader_.state->Find(id.job);
    return entry != nullptr && entry->suspects.count(CodeTask(id.task)) != 0;
  });
}

std::optional<std::pair<JobId, TaskId>> TaskAssigner::NextSuspect(StoreId store) const {
  for (const auto& [id, entry] : leader_.state->jobs()) {
    if (entry.suspects.empty() || !TakesAttempts(id, entry)) continue;
    TaskRange stage = entry.current_stage();
    for (const TaskId& suspect : entry.suspects) {
      TaskId task{stage.phase, suspect.number};
      if (CodeTask(task) != suspect || !stage.Contains(task) || !IsWaiting(id, entry, task))
        continue;
      if (task.phase == Phase::kSample) {
        std::vector<uint32_t> samples = leader_.SampleTasks(entry);
        if (std::find(samples.begin(), samples.end(), task.number) == samples.end()) continue;
      }
      if (MayRunHere(id, entry, task, store)) return std::pair(id, task);
    }
  }
  return std::nullopt;
}

Assignment TaskAssigner::Begin(JobId id, const Entry& entry, const TaskId& task, StoreId store,
                               bool backup) {
  JobRun& run = attempts_->MutableRun(id);
  Assignment a;
  a.id = {id, task, attempts_->TakeNumber()};
  if (last_attempts_.size() == kRecentSubmittersMax) last_attempts_.clear();
  last_attempts_[entry.spec->submitter] = a.id.number;
  a.spec = entry.spec;
  a.limits = Effective(entry.spec->limits, leader_.state->settings());
  a.at = entry.job.pin;
  const Task& known = *entry.Find(task);
  for (const TaskRange& stage : entry.SourcesOf(task)) {
    uint32_t number = stage.first;
    for (const Task& source : entry.TasksIn(stage))
      a.sources.push_back({number++, source.output->store, source.output->attempt, stage.phase});
  }
  a.partitions = entry.PartitionsOf(task);
  if (task.phase != Phase::kReduce) {
    a.slice = known.slice;
    a.splitters = entry.job.splitters;
    if (task.phase == Phase::kSample) a.sample_bytes = leader_.options.sample_bytes;
  }
  for (const BadRecord& bad : known.skipped) a.skip.push_back(bad.key);
  Attempt attempt;
  attempt.store = store;
  attempt.begun = leader_.now;
  attempt.skipped = known.skipped.size();
  attempt.backup = backup;
  attempts_->Add(a.id, attempt);
  run.waiting.erase(task.number);
  Repeats& repeats = run.repeats[task.phase];
  TaskRun& seen = run.tasks[task];
  bool retry = !backup && (seen.attempts != 0 || known.output);
  if (backup) {
    ++repeats.backups;
    ++run.stages[entry.StageOf(task)].backups;
  }
  if (retry) ++repeats.reruns;
  attempts_->log().Start({a.id, store, leader_.now, retry, backup});
  ++seen.attempts;
  return a;
}

}  // namespace kvd::jobs
