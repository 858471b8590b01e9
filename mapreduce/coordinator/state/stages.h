// The structure of a graph of stages, and the tasks of each stage. Pure functions; all but
// ValidateGraph require a valid graph.
#pragma once

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "mapreduce/coordinator/state/graph.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

// INVALID_ARGUMENT unless the graph is a tree within the limits, and scans only the job's inputs.
// The submitter's permissions were checked for these inputs and no other keys.
absl::Status ValidateGraph(const Graph& graph, const JobSpec& spec);

TaskRange TasksOfStage(const Graph& graph, uint32_t stage);
// Nothing if no stage has the task.
std::optional<uint32_t> StageOfTask(const Graph& graph, const TaskId& task);
// Of all stages together.
uint32_t CountTasks(const Graph& graph, Phase phase);

// The stages that a stage reads: its inputs, then its broadcasts.
std::vector<uint32_t> SourceStages(const Stage& stage);
// The number of partitions in each output of the stage.
uint32_t OutputPartitions(const Graph& graph, uint32_t stage);

}  // namespace kvd::jobs
