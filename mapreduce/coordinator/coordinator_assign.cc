// Which store runs which task.
#include <algorithm>

#include "mapreduce/coordinator/coordinator.h"

namespace kvd::jobs {
namespace {

// Waiting tasks that are checked for data on the polling store.
constexpr size_t kNearLookMax = 128;
// Bytes of assignments in one answer, so that it fits into a message.
constexpr size_t kAnswerBytesMax = 8 << 20;

size_t BytesOf(const Assignment& a) {
  size_t bytes = 12 * a.sources.size();
  for (const std::string& splitter : a.splitters) bytes += splitter.size();
  return bytes;
}

}  // namespace

void Coordinator::Assign(const Poll& poll, PollAnswer* answer) {
  uint32_t taken = 0;
  for (const auto& [id, attempt] : attempts_) {
    taken += attempt.store == poll.store && !attempt.finished;
  }
  // A suspect runs alone on its store, so that a second crash is its own. Until it can begin, the
  // store gets no other attempts.
  if (RunsSuspect(poll.store)) return;
  if (auto suspect = NextSuspect(poll.store)) {
    auto [id, task] = *suspect;
    if (taken > 0 || poll.slots == 0) return;
    answer->start.push_back(Begin(id, *state_->Find(id), task, poll.store, /*backup=*/false));
    return;
  }
  std::set<JobId> without;
  bool backups = false;
  size_t bytes = 0;
  while (taken < poll.slots && bytes < kAnswerBytesMax) {
    JobId id = NextJob(without);
    if (!id) {
      // Backups only if no job has a waiting task for this store.
      if (backups) return;
      backups = true;
      without.clear();
      continue;
    }
    const Entry& entry = *state_->Find(id);
    auto task = backups ? NextBackup(id, entry, poll.store) : NextTask(id, entry, poll.store);
    if (!task) {
      without.insert(id);
      continue;
    }
    answer->start.push_back(Begin(id, entry, *task, poll.store, backups));
    bytes += BytesOf(answer->start.back());
    ++taken;
  }
}

bool Coordinator::TakesAttempts(JobId id, const Entry& entry) const {
  if (entry.job.state != JobState::kRunning || Waits(id, now_)) return false;
  Phase phase = entry.phase();
  if (phase == Phase::kPlan || phase == Phase::kPublish) return false;
  auto run = runs_.find(id);
  uint32_t most = entry.spec->limits.concurrency;
  return most == 0 || run == runs_.end() || run->second.running < most;
}

// The job with the highest priority; of equal ones the job with the fewest attempts.
JobId Coordinator::NextJob(const std::set<JobId>& without) const {
  JobId best;
  std::pair<int64_t, uint32_t> best_rank;
  for (const auto& [id, entry] : state_->jobs()) {
    if (without.count(id) != 0 || !TakesAttempts(id, entry)) continue;
    auto run = runs_.find(id);
    uint32_t running = run == runs_.end() ? 0 : run->second.running;
    std::pair<int64_t, uint32_t> rank{-int64_t{entry.spec->priority}, running};
    if (best && rank >= best_rank) continue;
    best = id;
    best_rank = rank;
  }
  return best;
}

bool Coordinator::IsWaiting(JobId id, const Entry& entry, const TaskId& task) const {
  if (HasAttempt(id, task)) return false;
  if (task.phase != Phase::kSample) return !entry.Find(task)->available;
  auto run = runs_.find(id);
  return run == runs_.end() || run->second.samples.count(task.number) == 0;
}

void Coordinator::FillWaiting(JobId id, const Entry& entry, JobRun* run) {
  TaskRange stage = entry.current_stage();
  // A proposal that failed may have been applied: look through all tasks now and then.
  bool old = run->waiting.empty() && now_ >= run->refill_at;
  if (stage == run->waiting_stage && !run->stale && !old) return;
  run->refill_at = now_ + std::chrono::seconds(1);
  run->waiting.clear();
  run->waiting_stage = stage;
  run->stale = false;
  if (stage.phase == Phase::kSample) {
    for (uint32_t task : SampleTasks(entry)) run->waiting.insert(task);
    return;
  }
  for (uint32_t i = stage.first; i < stage.end(); ++i) {
    if (IsWaiting(id, entry, {stage.phase, i})) run->waiting.insert(i);
  }
}

bool Coordinator::IsNear(const Entry& entry, const TaskId& task, StoreId store) const {
  if (task.phase == Phase::kReduce) return true;
  std::vector<StoreId> holders = port_->Holders(entry.Find(task)->slice);
  return std::find(holders.begin(), holders.end(), store) != holders.end();
}

std::optional<TaskId> Coordinator::NextTask(JobId id, const Entry& entry, StoreId store) {
  JobRun& run = runs_[id];
  FillWaiting(id, entry, &run);
  std::optional<TaskId> far;
  size_t looked = 0;
  for (auto it = run.waiting.begin(); it != run.waiting.end() && looked < kNearLookMax;) {
    TaskId task{run.waiting_stage.phase, *it};
    if (!IsWaiting(id, entry, task)) {
      it = run.waiting.erase(it);
      continue;
    }
    ++it;
    ++looked;
    if (!MayRunHere(id, entry, task, store)) continue;
    if (IsNear(entry, task, store)) return task;
    TaskRun& waits = run.tasks[task];
    if (waits.waits_since == kLongAgo) waits.waits_since = now_;
    if (!far && now_ >= waits.waits_since + options_.locality_wait) far = task;
  }
  return far;
}

// When most tasks of a stage are done, a task at under half the median pace gets a second attempt
// on another store. The first of both that ends counts.
std::optional<TaskId> Coordinator::NextBackup(JobId id, const Entry& entry, StoreId store) {
  TaskRange stage = entry.current_stage();
  uint64_t percent = state_->settings()[Setting::kBackupPercent];
  if (stage.phase == Phase::kSample || percent == 0) return std::nullopt;
  uint32_t tasks = stage.count;
  uint32_t done = entry.AvailableIn(stage);
  const StageRun& run = runs_[id].stages[stage];
  bool nearly = uint64_t{done} * 5 > uint64_t{tasks} * 4 || (tasks > 1 && tasks - done == 1);
  uint64_t most = std::max<uint64_t>(1, tasks * percent / 100);
  if (!nearly || run.rates.empty() || run.backups >= most) return std::nullopt;
  std::vector<double> rates = run.rates;
  auto middle = rates.begin() + static_cast<ptrdiff_t>(rates.size() / 2);
  std::nth_element(rates.begin(), middle, rates.end());
  for (auto it = First(id, {stage.phase, stage.first}); it != attempts_.end(); ++it) {
    if (it->first.job != id || !stage.Contains(it->first.task)) break;
    const Attempt& attempt = it->second;
    if (attempt.finished || attempt.store == store) continue;
    if (now_ < attempt.begun + options_.backup_after) continue;
    double seconds = std::chrono::duration<double>(now_ - attempt.begun).count();
    if (static_cast<double>(attempt.bytes_done) / seconds * 2 >= *middle) continue;
    auto first = First(id, it->first.task);
    auto second = std::next(first);
    bool alone = second == attempts_.end() || second->first.job != id ||
                 second->first.task != it->first.task;
    // A second attempt of a suspect could crash a second store at the same time.
    const Task& task = *entry.Find(it->first.task);
    if (!alone || task.available || !task.crashes.empty()) continue;
    if (MayRunHere(id, entry, it->first.task, store)) return it->first.task;
  }
  return std::nullopt;
}

Assignment Coordinator::Begin(JobId id, const Entry& entry, const TaskId& task, StoreId store,
                              bool backup) {
  JobRun& run = runs_[id];
  Assignment a;
  a.id = {id, task, next_attempt_++};
  a.spec = entry.spec;
  a.limits = Effective(entry.spec->limits, state_->settings());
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
    if (task.phase == Phase::kSample) a.sample_bytes = options_.sample_bytes;
  }
  for (const BadRecord& bad : known.skipped) a.skip.push_back(bad.key);
  Attempt attempt;
  attempt.store = store;
  attempt.begun = now_;
  attempt.skipped = known.skipped.size();
  attempt.backup = backup;
  attempts_.emplace(a.id, attempt);
  ++run.running;
  run.waiting.erase(task.number);
  PhaseRun& phase = run.phases[task.phase];
  TaskRun& seen = run.tasks[task];
  bool retry = !backup && (seen.attempts != 0 || known.output);
  if (backup) {
    ++phase.repeats.backups;
    ++run.stages[entry.StageOf(task)].backups;
  }
  if (retry) ++phase.repeats.reruns;
  attempt_log_.Start({a.id, store, now_, retry, backup});
  ++seen.attempts;
  return a;
}

}  // namespace kvd::jobs
