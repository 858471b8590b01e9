// The invariants of jobs.
#include <algorithm>
#include <set>

#include "mapreduce/coordinator/state/stages.h"
#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/base/check.h"

namespace kvd::jobs {
namespace {

void CheckTask(const Task& task) {
  KVD_CHECK(!task.available || task.output.has_value());
  // Such a crash fails the job.
  KVD_CHECK(task.crashes.size() < kCrashesMax || !task.crashes.back().blamed);
  if (!task.output) return;
  KVD_CHECK(task.output->store && task.output->attempt != 0);
  // An output that was declared lost is over; an available one is not.
  KVD_CHECK(task.available == (task.output->attempt > task.over_upto));
  KVD_CHECK(!task.available || task.output->skipped == task.skipped.size());
}

void CheckTasks(const Entry& entry) {
  const Job& job = entry.job;
  KVD_CHECK(entry.maps.size() == job.maps && entry.reduces.size() == job.reducers);
  uint64_t bad = 0;
  Counters left = entry.counters;
  size_t suspects = 0;
  for (bool reduce : {false, true}) {
    uint32_t available = 0;
    for (const Task& task : reduce ? entry.reduces : entry.maps) {
      CheckTask(task);
      suspects += !task.crashes.empty() && !task.available;
      if (task.output) SubtractCounters(task.output->counters, &left);
      available += task.available;
      bad += task.skipped.size();
    }
    KVD_CHECK(available == (reduce ? entry.reduces_available : entry.maps_available));
  }
  KVD_CHECK(suspects == entry.suspects.size());
  KVD_CHECK(std::all_of(left.begin(), left.end(), [](const auto& sum) { return sum.second == 0; }));
  KVD_CHECK(bad == job.bad_count && bad <= entry.spec->limits.bad_records);
  KVD_CHECK(Covers(entry.maps, *entry.spec));
}

void CheckStages(const Entry& entry) {
  const Graph& graph = entry.spec->graph;
  KVD_CHECK(ValidateGraph(graph, *entry.spec).ok());
  KVD_CHECK(entry.job.maps == CountTasks(graph, Phase::kMap));
  KVD_CHECK(entry.job.reducers == CountTasks(graph, Phase::kReduce));
  KVD_CHECK(entry.stages_available.size() == graph.stages.size());
  for (uint32_t stage = 0; stage < graph.stages.size(); ++stage) {
    uint32_t available = 0;
    for (const Task& task : entry.TasksIn(TasksOfStage(graph, stage))) available += task.available;
    KVD_CHECK(available == entry.stages_available[stage]);
  }
  if (entry.job.state != JobState::kRunning || entry.OutputsAvailable()) return;
  // All sources of the tasks that may start exist.
  TaskRange current = entry.current_stage();
  KVD_CHECK(entry.AvailableIn(current) < current.count);
  for (const TaskRange& source : entry.SourcesOf({current.phase, current.first}))
    KVD_CHECK(entry.AvailableIn(source) == source.count);
}

void CheckJob(const Entry& entry, const Ids& ids) {
  const Job& job = entry.job;
  bool open = !IsOver(job.state);
  KVD_CHECK(job.nonce != 0 && job.submitted);
  KVD_CHECK(open == !job.ended && (!open || !job.clean));
  // The history that the job reads is kept.
  bool reads = open && job.state != JobState::kPublishing;
  KVD_CHECK(!reads || !job.pin || ids.granted <= job.pin);
  if (job.IsResting()) {
    KVD_CHECK(entry.spec->standing && job.standing.current <= job.pin);
    KVD_CHECK(!job.standing.failure.empty() || (job.planned && job.standing.current == job.pin));
  } else if (job.state == JobState::kPending) {
    KVD_CHECK(!job.started && !job.planned && entry.maps.empty());
    KVD_CHECK(job.pin == entry.spec->timestamp);
  }
  if (job.state == JobState::kRunning) KVD_CHECK(job.started && job.pin);
  if (!job.planned) {
    KVD_CHECK(entry.reduces.empty() && entry.maps_available == 0);
    return;
  }
  KVD_CHECK(entry.spec->query || (job.reducers == 0) == entry.direct());
  if (entry.spec->query) CheckStages(entry);
  KVD_CHECK(!job.split || (entry.NeedsSplitters() && job.splitters.size() < job.reducers));
  if (!job.clean && open) CheckTasks(entry);
  if (job.state == JobState::kPublishing) KVD_CHECK(entry.OutputsAvailable());
}

}  // namespace

void State::CheckState() const {
  std::set<uint64_t> nonces;
  std::vector<std::string> prefixes;
  for (const auto& [id, entry] : jobs_) {
    KVD_CHECK(id && id < ids_.next_job && entry.spec != nullptr);
    KVD_CHECK(nonces.insert(entry.job.nonce).second);
    CheckJob(entry, ids_);
    if (IsOver(entry.job.state) || !entry.spec->output.IsKeys()) continue;
    // No two jobs write into each other's output.
    for (const std::string& other : prefixes) {
      KVD_CHECK(!PrefixesOverlap(other, entry.spec->output.prefix));
    }
    prefixes.push_back(entry.spec->output.prefix);
  }
}

}  // namespace kvd::jobs
