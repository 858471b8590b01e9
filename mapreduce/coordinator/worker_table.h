// The stores that poll this leader, and the tasks that ran on stores that stopped responding.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/coordinator/attempt_table.h"

namespace kvd::jobs {

class WorkerTable {
 public:
  struct Worker {
    uint64_t incarnation = 0;
    uint64_t number = 0;
    MonotonicTime heard = kLongAgo;
    bool told_files = false;
    uint32_t slots = 0;
  };

  WorkerTable(const LeaderContext& leader, AttemptTable* attempts)
      : leader_(leader), attempts_(attempts) {}

  // Records a poll. Null if the poll is outdated.
  Worker* Hear(const Poll& poll);
  // Removes the attempts of stores that were silent for a lease, so that other stores run them.
  void Tick();

  // The slots in the store's last poll, if it has polled this leader.
  std::optional<uint32_t> SlotsOf(StoreId store) const;
  bool IsSilent(StoreId store, Duration silence) const;
  // Whether the predicate holds for all stores that have polled within a lease.
  template <class Predicate>
  bool AllLive(const Predicate& predicate) const {
    return std::all_of(workers_.begin(), workers_.end(), [&](const auto& worker) {
      return predicate(worker.first) || IsSilent(worker.first, leader_.options.lease);
    });
  }
  // The silent stores that ran the task, if it must wait for one of them: its last two stores are
  // silent or crashed, so a third could crash too. Else empty.
  std::vector<StoreId> WaitsFor(JobId id, const Entry& entry, const TaskId& task) const;
  // The same as a message for the job's status. Empty if no task waits.
  std::string WhyWaits(JobId id, const Entry& entry) const;

 private:
  void GiveUp(StoreId store);

  const LeaderContext& leader_;
  AttemptTable* const attempts_;
  std::map<StoreId, Worker> workers_;
  // Stores that fell silent while they ran attempts, since when, and the tasks of those attempts.
  // Whether such a store crashed is known when it polls again.
  struct Silenced {
    MonotonicTime since;
    std::set<std::pair<JobId, TaskId>> tasks;
  };
  std::map<StoreId, Silenced> silenced_;
};

}  // namespace kvd::jobs
