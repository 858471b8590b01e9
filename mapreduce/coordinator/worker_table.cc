#include "mapreduce/coordinator/worker_table.h"

#include "absl/strings/str_cat.h"

namespace kvd::jobs {

WorkerTable::Worker* WorkerTable::Hear(const Poll& poll) {
  Worker& worker = workers_[poll.store];
  if (poll.incarnation < worker.incarnation) return nullptr;
  if (poll.incarnation > worker.incarnation) {
    attempts_->RemoveOf(poll.store);
    worker = Worker();
    worker.incarnation = poll.incarnation;
  }
  if (poll.number <= worker.number) return nullptr;
  worker.number = poll.number;
  worker.heard = leader_.now;
  worker.slots = poll.slots;
  // If the store crashed, this poll says so.
  silenced_.erase(poll.store);
  return &worker;
}

std::optional<uint32_t> WorkerTable::SlotsOf(StoreId store) const {
  auto worker = workers_.find(store);
  return worker == workers_.end() ? std::nullopt : std::optional(worker->second.slots);
}

void WorkerTable::Tick() {
  for (const auto& [store, worker] : workers_) {
    if (IsSilent(store, leader_.options.lease)) GiveUp(store);
  }
  std::erase_if(silenced_, [this](const auto& item) {
    return leader_.now >= item.second.since + leader_.options.silent_wait;
  });
}

void WorkerTable::GiveUp(StoreId store) {
  for (const auto& [id, attempt] : attempts_->all()) {
    if (attempt.store != store || attempt.finished) continue;
    Silenced& silenced = silenced_[store];
    silenced.since = leader_.now;
    silenced.tasks.emplace(id.job, CodeTask(id.task));
  }
  attempts_->RemoveOf(store);
}

// A store that never polled this leader counts as silent since the leader began.
bool WorkerTable::IsSilent(StoreId store, Duration silence) const {
  auto it = workers_.find(store);
  MonotonicTime heard = it == workers_.end() ? leader_.began : it->second.heard;
  return leader_.now >= heard + silence;
}

std::vector<StoreId> WorkerTable::WaitsFor(JobId id, const Entry& entry, const TaskId& task) const {
  std::vector<StoreId> silent;
  if (silenced_.empty()) return silent;
  for (const auto& [store, silenced] : silenced_) {
    if (silenced.tasks.count({id, CodeTask(task)}) != 0) silent.push_back(store);
  }
  size_t harmed = silent.size() + entry.Find(task)->crashes.size();
  if (harmed < kCrashesMax) silent.clear();
  return silent;
}

std::string WorkerTable::WhyWaits(JobId id, const Entry& entry) const {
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
