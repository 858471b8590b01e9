// The stages of a job, and which of them runs. One stage runs at a time: the first that is needed
// and incomplete. The last stage is needed, and so are the sources of a stage that is needed and
// incomplete. The loss of an output therefore moves the job back to the stage that wrote it.
#include <algorithm>

#include "mapreduce/coordinator/state/stages.h"
#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/base/check.h"

namespace kvd::jobs {
namespace {

// Calls `is_incomplete` for each needed stage of a query, from the last to the first.
void VisitNeeded(const Graph& graph, const std::function<bool(uint32_t)>& is_incomplete) {
  std::vector<bool> needed(graph.stages.size());
  if (!needed.empty()) needed.back() = true;
  for (auto stage = static_cast<uint32_t>(needed.size()); stage-- > 0;) {
    if (!needed[stage] || !is_incomplete(stage)) continue;
    for (uint32_t source : SourceStages(graph.stages[stage])) needed[source] = true;
  }
}

bool IsIncomplete(const Entry& entry, uint32_t stage) {
  return entry.stages_available[stage] < entry.spec->graph.stages[stage].tasks;
}

uint32_t StageNumber(const Entry& entry, const TaskId& task) {
  // As in Entry::Find, which has checked that the task exists.
  Phase phase = task.phase == Phase::kReduce ? Phase::kReduce : Phase::kMap;
  std::optional<uint32_t> stage = StageOfTask(entry.spec->graph, {phase, task.number});
  KVD_CHECK(stage.has_value());
  return *stage;
}

uint64_t OutputBytes(const Entry& entry, const TaskRange& stage) {
  uint64_t bytes = 0;
  for (const Task& task : entry.TasksIn(stage)) bytes += task.output ? task.output->bytes : 0;
  return bytes;
}

// Advances `next` over the slices that are exactly `range`. False if there are no such slices.
bool CoversRange(const std::vector<Task>& maps, const KeyRange& range, size_t* next) {
  for (std::string at = range.start;;) {
    if (*next == maps.size() || maps[*next].slice.range.start != at) return false;
    const KeyRange& slice = maps[(*next)++].slice.range;
    if (slice.Empty() || !range.Contains(slice)) return false;
    if (slice.end == range.end) return true;
    at = slice.end;
  }
}

}  // namespace

void Entry::NoteSuspect(const TaskId& id, const Task* task) {
  bool suspect = task != nullptr && !task->crashes.empty() && !task->available;
  suspect ? (void)suspects.insert(id) : (void)suspects.erase(id);
}

void Entry::NoteAvailable(const TaskId& id, bool was, bool is) {
  if (was == is) return;
  auto update = [is](uint32_t& count) { count = is ? count + 1 : count - 1; };
  update(id.phase == Phase::kReduce ? reduces_available : maps_available);
  if (auto stage = StageOfTask(spec->graph, id)) update(stages_available[*stage]);
}

const Task* Entry::Find(const TaskId& task) const {
  const std::vector<Task>& tasks = task.phase == Phase::kReduce ? reduces : maps;
  return task.number < tasks.size() ? &tasks[task.number] : nullptr;
}

std::span<const Task> Entry::TasksIn(const TaskRange& range) const {
  std::span<const Task> tasks = range.phase == Phase::kReduce ? reduces : maps;
  return tasks.first(std::min<size_t>(range.end(), tasks.size()))
      .subspan(std::min<size_t>(range.first, tasks.size()));
}

TaskRange Entry::last_stage() const {
  const Graph& graph = spec->graph;
  if (graph.stages.empty())
    return IsDirect(*spec) ? TaskRange{Phase::kMap, 0, job.maps}
                           : TaskRange{Phase::kReduce, 0, job.reducers};
  return TasksOfStage(graph, static_cast<uint32_t>(graph.stages.size() - 1));
}

TaskRange Entry::current_stage() const {
  if (!job.planned) return {Phase::kPlan};
  if (OutputsAvailable() || job.state >= JobState::kPublishing) return {Phase::kPublish};
  if (NeedsSplitters() && !job.split) return {Phase::kSample, 0, job.maps};
  if (!spec->query) return StageOf({maps_available < job.maps ? Phase::kMap : Phase::kReduce});
  uint32_t first = 0;
  VisitNeeded(spec->graph, [&](uint32_t stage) {
    if (!IsIncomplete(*this, stage)) return false;
    first = stage;
    return true;
  });
  return TasksOfStage(spec->graph, first);
}

Phase Entry::phase() const { return current_stage().phase; }

TaskRange Entry::StageOf(const TaskId& task) const {
  if (spec->query) return TasksOfStage(spec->graph, StageNumber(*this, task));
  return {task.phase, 0, task.phase == Phase::kReduce ? job.reducers : job.maps};
}

std::vector<TaskRange> Entry::SourcesOf(const TaskId& task) const {
  std::vector<TaskRange> sources;
  if (spec->query) {
    for (uint32_t source : SourceStages(spec->graph.stages[StageNumber(*this, task)]))
      sources.push_back(TasksOfStage(spec->graph, source));
  } else if (task.phase == Phase::kReduce) {
    sources.push_back({Phase::kMap, 0, job.maps});
  }
  return sources;
}

uint32_t Entry::PartitionsOf(const TaskId& task) const {
  if (spec->query) return OutputPartitions(spec->graph, StageNumber(*this, task));
  return task.phase == Phase::kReduce || direct() ? 1 : job.reducers;
}

// Only the sum over the partitions of an output is known.
std::vector<uint64_t> Entry::ReduceInputBytes() const {
  std::vector<uint64_t> bytes;
  while (bytes.size() < reduces.size()) {
    TaskId first{Phase::kReduce, static_cast<uint32_t>(bytes.size())};
    uint64_t each = 0;
    for (const TaskRange& source : SourcesOf(first))
      each += OutputBytes(*this, source) / PartitionsOf({source.phase, source.first});
    bytes.insert(bytes.end(), StageOf(first).count, each);
  }
  return bytes;
}

uint32_t Entry::AvailableIn(const TaskRange& stage) const {
  if (spec->query) return stages_available[StageNumber(*this, {stage.phase, stage.first})];
  return stage.phase == Phase::kReduce ? reduces_available : maps_available;
}

bool Entry::OutputsAvailable() const {
  if (!job.planned) return false;
  TaskRange last = last_stage();
  return AvailableIn(last) == last.count;
}

bool Entry::Needs(const TaskId& task) const {
  if (job.state != JobState::kRunning) return false;
  if (!spec->query) return task.phase == Phase::kReduce || direct() || !OutputsAvailable();
  std::optional<uint32_t> wanted = StageOfTask(spec->graph, task);
  bool needed = false;
  VisitNeeded(spec->graph, [&](uint32_t stage) {
    needed = needed || stage == wanted;
    return IsIncomplete(*this, stage);
  });
  return needed;
}

std::vector<AttemptId> Entry::NeededAmong(
    JobId id, const std::function<bool(const AttemptId&, StoreId)>& is_lost) const {
  std::vector<AttemptId> lost;
  if (job.state != JobState::kRunning || !job.planned) return lost;
  auto add = [&](const TaskRange& stage) {
    uint32_t number = stage.first;
    for (const Task& task : TasksIn(stage)) {
      AttemptId file{id, {stage.phase, number++}, task.available ? task.output->attempt : 0};
      if (task.available && is_lost(file, task.output->store)) lost.push_back(file);
    }
  };
  if (spec->query) {
    VisitNeeded(spec->graph, [&](uint32_t stage) {
      size_t before = lost.size();
      add(TasksOfStage(spec->graph, stage));
      return lost.size() > before || IsIncomplete(*this, stage);
    });
    return lost;
  }
  for (Phase phase : {Phase::kMap, Phase::kReduce}) {
    if (Needs({phase, 0})) add(StageOf({phase, 0}));
  }
  return lost;
}

bool Covers(const std::vector<Task>& maps, const JobSpec& spec) {
  size_t next = 0;
  if (!spec.query) {
    for (const KeyRange& input : SortedInputs(spec)) {
      if (!CoversRange(maps, input, &next)) return false;
    }
    return next == maps.size();
  }
  for (const Stage& stage : spec.graph.stages) {
    size_t end = next + stage.tasks;
    if (stage.scan && (!CoversRange(maps, *stage.scan, &next) || next != end)) return false;
  }
  return !spec.graph.stages.empty() && next == maps.size();
}

}  // namespace kvd::jobs
