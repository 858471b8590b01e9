#include "mapreduce/coordinator/state/stages.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/command.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

Phase PhaseOfStage(const Stage& stage) { return stage.scan ? Phase::kMap : Phase::kReduce; }

absl::Status InvalidStage(size_t stage, std::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("stage ", stage, " of the query's plan ", ToAbsl(why)));
}

absl::Status ValidateStage(const Stage& stage, size_t number, const JobSpec& spec) {
  uint32_t most = stage.scan ? kSlicesMax : kReducersMax;
  if (stage.tasks == 0 || stage.tasks > most)
    return InvalidStage(number, absl::StrCat("has ", stage.tasks, " tasks, not 1 to ", most));
  if (!stage.scan) return absl::OkStatus();
  if (!stage.inputs.empty()) return InvalidStage(number, "both scans and has inputs");
  bool permitted = std::any_of(spec.inputs.begin(), spec.inputs.end(),
                               [&](const KeyRange& input) { return input.Contains(*stage.scan); });
  if (permitted && !stage.scan->Empty()) return absl::OkStatus();
  return InvalidStage(number, absl::StrCat("scans from ", Printable(stage.scan->start), " to ",
                                           Printable(stage.scan->end),
                                           ", which is not a range of the job's inputs"));
}

absl::Status ValidateEdges(const std::vector<Stage>& stages) {
  std::vector<uint32_t> partitions(stages.size());  // 0: no stage reads it
  for (size_t i = 0; i < stages.size(); ++i) {
    const std::vector<uint32_t> sources = SourceStages(stages[i]);
    for (size_t k = 0; k < sources.size(); ++k) {
      const uint32_t source = sources[k];
      if (source >= i)
        return InvalidStage(i, absl::StrCat("reads stage ", source, ", which does not precede it"));
      if (std::ranges::count(sources, source) > 1)
        return InvalidStage(i, absl::StrCat("reads stage ", source, " twice"));
      const uint32_t wanted = k < stages[i].inputs.size() ? std::max(stages[i].tasks, 1U) : 1;
      if (partitions[source] != 0 && partitions[source] != wanted)
        return InvalidStage(source, "has readers that need different numbers of partitions");
      partitions[source] = wanted;
    }
  }
  for (size_t i = 0; i + 1 < stages.size(); ++i) {
    if (partitions[i] == 0) return InvalidStage(i, "is not read");
  }
  return absl::OkStatus();
}

// The coordinator compares one sorted list of splits with the data, and reuses their outputs.
absl::Status ValidateContinuous(const std::vector<Stage>& stages) {
  bool scanned = false;
  for (size_t i = 0; i < stages.size(); ++i) {
    if (!stages[i].broadcasts.empty() || (scanned && stages[i].scan))
      return InvalidStage(i, "reads a second table, which a continuous job cannot do");
    scanned = scanned || stages[i].scan;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ValidateGraph(const Graph& graph, const JobSpec& spec) {
  size_t stages = graph.stages.size();
  if (stages == 0 || stages > kStagesMax)
    return LimitError("the query's plan", stages == 0 ? 1 : kStagesMax, stages, "stages");
  if (graph.program.size() > kProgramBytesMax)
    return LimitError("the compiled query", kProgramBytesMax, graph.program.size(), "bytes");
  if (graph.columns.size() != graph.types.size()) {
    return absl::InvalidArgumentError(absl::StrCat("the query's plan has ", graph.columns.size(),
                                                   " columns and ", graph.types.size(), " types"));
  }
  absl::Status status = ValidateEdges(graph.stages);
  for (size_t i = 0; i < stages; ++i) status.Update(ValidateStage(graph.stages[i], i, spec));
  if (spec.standing) status.Update(ValidateContinuous(graph.stages));
  if (!status.ok()) return status;
  if (uint32_t maps = CountTasks(graph, Phase::kMap); maps > kSlicesMax)
    return LimitError("the query's input", kSlicesMax, maps, "splits");
  if (uint32_t reduces = CountTasks(graph, Phase::kReduce); reduces > kGraphReducersMax)
    return LimitError("the query's plan", kGraphReducersMax, reduces, "reduce tasks");
  return status;
}

TaskRange TasksOfStage(const Graph& graph, uint32_t stage) {
  TaskRange tasks{PhaseOfStage(graph.stages[stage]), 0, graph.stages[stage].tasks};
  for (uint32_t i = 0; i < stage; ++i) {
    if (PhaseOfStage(graph.stages[i]) == tasks.phase) tasks.first += graph.stages[i].tasks;
  }
  return tasks;
}

std::optional<uint32_t> StageOfTask(const Graph& graph, const TaskId& task) {
  uint32_t end = 0;
  for (uint32_t i = 0; i < graph.stages.size(); ++i) {
    if (PhaseOfStage(graph.stages[i]) != task.phase) continue;
    end += graph.stages[i].tasks;
    if (task.number < end) return i;
  }
  return std::nullopt;
}

uint32_t CountTasks(const Graph& graph, Phase phase) {
  uint32_t tasks = 0;
  for (const Stage& stage : graph.stages) tasks += PhaseOfStage(stage) == phase ? stage.tasks : 0;
  return tasks;
}

std::vector<uint32_t> SourceStages(const Stage& stage) {
  std::vector<uint32_t> sources = stage.inputs;
  sources.insert(sources.end(), stage.broadcasts.begin(), stage.broadcasts.end());
  return sources;
}

uint32_t OutputPartitions(const Graph& graph, uint32_t stage) {
  for (const Stage& reader : graph.stages) {
    if (std::find(reader.inputs.begin(), reader.inputs.end(), stage) != reader.inputs.end())
      return reader.tasks;
  }
  return 1;
}

}  // namespace kvd::jobs
