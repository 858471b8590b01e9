// Stores that crashed, or fell silent, while they ran a task: it must not take others with it.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/coordinator.h"

namespace kvd::jobs {

// Until the log knows of the crash the task does not run: the next crash must be counted with it.
bool Coordinator::TakeCrash(StoreId store, const Entry& entry, const AttemptResult& result) {
  TaskId task = CodeTask(result.id.task);
  const Task& known = *entry.Find(task);
  bool logged = std::any_of(known.crashes.begin(), known.crashes.end(),
                            [&](const Crash& crash) { return crash.attempt == result.id.number; });
  bool settled = logged || known.available;
  MonotonicTime& not_before = runs_[result.id.job].tasks[result.id.task].not_before;
  not_before = now_ + (settled ? options_.task_pause : options_.lease);
  if (settled || !proposed_.insert(result.id).second) return settled;
  Command command = JobCommand(CommandKind::kCrashed, result.id.job);
  command.task = task;
  command.crash = {store, result.id.number, result.outcome == Outcome::kCrashed,
                   result.reason.substr(0, kCrashReasonBytesMax)};
  propose_(command, [this, id = result.id,
                     alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<Result>&) {
    auto held = alive.lock();
    if (held != nullptr && *held) proposed_.erase(id);
  });
  return false;
}

void Coordinator::GiveUp(StoreId store) {
  for (const auto& [id, attempt] : attempts_) {
    if (attempt.store != store || attempt.finished) continue;
    Silenced& silenced = silenced_[store];
    silenced.since = now_;
    silenced.tasks.emplace(id.job, CodeTask(id.task));
  }
  RemoveOf(store);
}

// A store whose output of the task was damaged, or that crashed while it ran the task, runs it
// again only if there is no other store.
bool Coordinator::MayRunHere(JobId id, const Entry& entry, const TaskId& task,
                             StoreId store) const {
  auto run = runs_.find(id);
  const TaskRun* known = nullptr;
  if (run != runs_.end()) {
    auto it = run->second.tasks.find(task);
    if (it != run->second.tasks.end()) known = &it->second;
  }
  if (known != nullptr && now_ < known->not_before) return false;
  if (!WaitsFor(id, entry, task).empty()) return false;
  const std::vector<Crash>& crashes = entry.Find(task)->crashes;
  auto is_harmed = [&](StoreId it) {
    return (known != nullptr && known->avoid.count(it) != 0) ||
           std::any_of(crashes.begin(), crashes.end(),
                       [it](const Crash& crash) { return crash.store == it; });
  };
  if (!is_harmed(store)) return true;
  return std::all_of(workers_.begin(), workers_.end(), [&](const auto& worker) {
    return is_harmed(worker.first) || IsSilent(worker.first, options_.lease);
  });
}

std::vector<StoreId> Coordinator::WaitsFor(JobId id, const Entry& entry, const TaskId& task) const {
  std::vector<StoreId> silent;
  if (silenced_.empty()) return silent;
  for (const auto& [store, silenced] : silenced_) {
    if (silenced.tasks.count({id, CodeTask(task)}) != 0) silent.push_back(store);
  }
  size_t harmed = silent.size() + entry.Find(task)->crashes.size();
  if (harmed < kCrashesMax) silent.clear();
  return silent;
}

bool Coordinator::RunsSuspect(StoreId store) const {
  return std::any_of(attempts_.begin(), attempts_.end(), [&](const auto& item) {
    const auto& [id, attempt] = item;
    if (attempt.store != store || attempt.finished) return false;
    const Entry* entry = state_->Find(id.job);
    return entry != nullptr && entry->suspects.count(CodeTask(id.task)) != 0;
  });
}

std::optional<std::pair<JobId, TaskId>> Coordinator::NextSuspect(StoreId store) const {
  for (const auto& [id, entry] : state_->jobs()) {
    if (entry.suspects.empty() || !TakesAttempts(id, entry)) continue;
    TaskRange stage = entry.current_stage();
    for (const TaskId& suspect : entry.suspects) {
      TaskId task{stage.phase, suspect.number};
      if (CodeTask(task) != suspect || !stage.Contains(task) || !IsWaiting(id, entry, task))
        continue;
      if (task.phase == Phase::kSample) {
        std::vector<uint32_t> samples = SampleTasks(entry);
        if (std::find(samples.begin(), samples.end(), task.number) == samples.end()) continue;
      }
      if (MayRunHere(id, entry, task, store)) return std::pair(id, task);
    }
  }
  return std::nullopt;
}

std::string Coordinator::WhyWaits(JobId id, const Entry& entry) const {
  for (const auto& [store, silenced] : silenced_) {
    for (const auto& [job, task] : silenced.tasks) {
      const Task* known = job == id ? entry.Find(task) : nullptr;
      if (known == nullptr || known->available) continue;
      std::string stores;
      for (StoreId silent : WaitsFor(id, entry, task)) {
        absl::StrAppend(&stores, stores.empty() ? "" : ", ", silent.value());
      }
      if (stores.empty()) continue;
      return absl::StrCat(
          ToString(task), " waits for store ", stores,
          ": it was running there when the store stopped responding, and may be the cause");
    }
  }
  return "";
}

}  // namespace kvd::jobs
