#include "tests/mapreduce/coordinator/model_query.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::jobs {
namespace {

// An input, or a part of it.
KeyRange RandomScan(const JobSpec& spec, Random* random) {
  KeyRange scan = spec.inputs[random->Below(spec.inputs.size())];
  std::string middle = absl::StrCat("k", 100 + random->Below(120));
  if (middle > scan.start && scan.Contains(middle))
    (random->Chance(0.5) ? scan.start : scan.end) = middle;
  return scan;
}

// Appends a stage after its sources, and returns its number. A view is a chain of stages.
uint32_t AddStage(const JobSpec& spec, int depth, Random* random, Graph* graph) {
  bool chain = spec.query.text.ends_with(kViewSuffix);
  Stage stage;
  bool leaf = depth == 0 || random->Chance(0.25);
  if (leaf && !spec.inputs.empty() && random->Chance(0.85)) stage.scan = RandomScan(spec, random);
  uint64_t inputs = chain ? 1 : random->Between(1, 2);
  for (uint64_t i = 0; !leaf && i < inputs; ++i)
    stage.inputs.push_back(AddStage(spec, depth - 1, random, graph));
  if (!chain && depth > 0 && random->Chance(0.3))
    stage.broadcasts.push_back(AddStage(spec, depth - 1, random, graph));
  graph->stages.push_back(std::move(stage));
  return static_cast<uint32_t>(graph->stages.size() - 1);
}

}  // namespace

Graph ModelGraph(const JobSpec& spec) {
  Random random(std::stoull(spec.query.text));
  Graph graph{.program = "model", .columns = {"sum"}, .types = {"bigint"}};
  AddStage(spec, static_cast<int>(random.Between(1, 3)), &random, &graph);
  return graph;
}

ModelFile RunStage(const Graph& graph, uint32_t stage, uint32_t task, const StageInput& input,
                   uint32_t partitions) {
  uint64_t digest = stage;
  for (const auto& [key, value] : input.broadcasts) digest += Fnv(value, Fnv(key, 0));
  std::map<std::string, uint64_t> sums;
  for (const Pairs* rows : {&input.records, &input.inputs}) {
    for (const auto& [key, value] : *rows) sums[key] += Fnv(value, digest);
  }
  bool constant = !graph.stages[stage].scan && graph.stages[stage].inputs.empty();
  if (constant && task == 0) sums["constant"] = digest;
  ModelFile file;
  file.partitions.resize(partitions);
  for (const auto& [key, sum] : sums)
    file.partitions[Fnv(key, 7) % partitions].emplace_back(key, std::to_string(sum));
  if (!input.records.empty()) file.counters["records"] = static_cast<int64_t>(input.records.size());
  Measure(&file);
  return file;
}

Reference RunQueryAtOnce(const JobSpec& spec, const Pairs& records) {
  Graph graph = ModelGraph(spec);
  Reference reference;
  std::vector<Pairs> outputs;
  for (const Stage& stage : graph.stages) {
    StageInput input;
    for (const auto& record : records) {
      if (!stage.scan || !stage.scan->Contains(record.first)) continue;
      IsBad(record.second) ? (void)++reference.bad : input.records.push_back(record);
    }
    for (uint32_t source : stage.inputs)
      input.inputs.insert(input.inputs.end(), outputs[source].begin(), outputs[source].end());
    for (uint32_t source : stage.broadcasts) input.broadcasts = outputs[source];
    ModelFile file = RunStage(graph, static_cast<uint32_t>(outputs.size()), 0, input, 1);
    AddCounters(file.counters, &reference.counters);
    outputs.push_back(std::move(file.partitions[0]));
  }
  reference.rows = std::move(outputs.back());
  return reference;
}

}  // namespace kvd::jobs
