// The inputs that all parts of a coordinator read. Only the Coordinator changes them.
#pragma once

#include <algorithm>
#include <functional>
#include <set>
#include <vector>

#include "mapreduce/coordinator/port.h"
#include "mapreduce/coordinator/state/command.h"
#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

struct CoordinatorOptions {
  // An attempt whose store is silent for so long is given to another store. The silent store counts
  // from the sending of its last answered poll, so it has cancelled the attempt by then.
  Duration lease = std::chrono::seconds(5);
  // Outputs on a store that is silent for so long are declared lost.
  Duration gone_after = std::chrono::seconds(15);
  // How long a task waits for a store that has its data.
  Duration locality_wait = std::chrono::seconds(1);
  // How long a task waits after a failure.
  Duration task_pause = milliseconds(500);
  // How long a task whose last two stores fell silent waits for one of them. By then the groups
  // have replaced the replicas that were on them (store-down-s).
  Duration silent_wait = std::chrono::minutes(5);
  Duration retry_after_min = milliseconds(50);
  Duration retry_after_max = milliseconds(2'000);
  // A younger attempt gets no backup.
  Duration backup_after = std::chrono::seconds(2);
  // Between two checks of a standing job's input.
  Duration standing_pause = std::chrono::seconds(1);
  uint32_t bad_hits = 2;
  uint32_t unreachable_hits = 2;
  uint32_t samples_max = 10;
  uint64_t sample_bytes = 1 << 20;
  // Input of a reduce task, if the job does not say how many reducers it wants.
  uint64_t reduce_bytes = 64 << 20;
};

struct LeaderContext {
  // Proposes a command to the controller's log. Calls back, never before it has returned, with the
  // result once the command is applied, or an error. After UNAVAILABLE it may still be applied.
  using Propose = std::function<void(const Command&, std::function<void(absl::StatusOr<Result>)>)>;

  // Whether stores may still run attempts of the job that this leader has not heard of. Attempts of
  // jobs that started under this leader are all known.
  bool Waits(JobId job, MonotonicTime at) const {
    return at < began + options.lease && inherited.count(job) != 0;
  }

  // The time since `then`, by the group's clock.
  Duration Since(Timestamp then) const {
    return milliseconds(static_cast<int64_t>(MillisOf(clock) - MillisOf(std::min(clock, then))));
  }

  Command JobCommand(CommandKind kind, JobId id) const {
    Command command;
    command.kind = kind;
    command.job = id;
    command.shares = shares;
    command.recovers = recovers;
    if (const Entry* entry = state->Find(id)) command.run = entry->job.run();
    return command;
  }

  // The slices to sample, spread evenly over the input.
  std::vector<uint32_t> SampleTasks(const Entry& entry) const {
    std::vector<uint32_t> tasks;
    uint32_t count = std::min(entry.job.maps, options.samples_max);
    tasks.reserve(count);
    for (uint32_t i = 0; i < count; ++i) {
      tasks.push_back(static_cast<uint32_t>(uint64_t{i} * entry.job.maps / count));
    }
    return tasks;
  }

  uint64_t TaskBytes(const Entry& entry, const TaskId& task) const {
    const Task* known = entry.Find(task);
    if (known == nullptr) return 0;
    if (task.phase == Phase::kSample) return std::min(known->slice.bytes, options.sample_bytes);
    if (task.phase == Phase::kMap) return known->slice.bytes;
    return entry.ReduceInputBytes()[task.number];
  }

  // Removes the jobs that the state no longer has from a map by job id.
  template <class Map>
  void ForgetErased(Map* by_job) const {
    std::erase_if(*by_job, [this](const auto& item) { return state->Find(item.first) == nullptr; });
  }

  const MonotonicTime began;
  const State* const state;
  Port* const port;
  const Propose propose;
  const CoordinatorOptions options;

  MonotonicTime now = began;
  Timestamp clock = Timestamp();   // the group's
  bool shares = false;             // see Coordinator::EnableShares
  bool recovers = false;           // see Coordinator::EnableRecovery
  std::set<JobId> inherited = {};  // jobs that ran when this leader began
  Lifetime lifetime;
};

}  // namespace kvd::jobs
