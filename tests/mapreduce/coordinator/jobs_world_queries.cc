// Queries in the simulated world, for seeds from 2,000,000,000 on.
#include "mapreduce/coordinator/state/stages.h"
#include "tests/mapreduce/coordinator/model_query.h"
#include "tests/mapreduce/coordinator/world_port.h"

namespace kvd::jobs {

JobSpec JobsWorld::PerhapsQuery(JobSpec spec) {
  constexpr uint64_t kFirstQuerySeed = 2'000'000'000;
  if (seed_ < kFirstQuerySeed || random_.Chance(0.2)) return spec;
  spec.map = spec.reduce = {};
  spec.aggregator = Aggregator::kNone;
  spec.order = Order::kNone;
  spec.reducers = 0;
  spec.version_2 = true;
  spec.standing = spec.standing && random_.Chance(0.6);
  if (random_.Chance(0.05)) spec.inputs.clear();
  spec.query.text = std::to_string(random_.Next());
  if (spec.standing) spec.query.text += kViewSuffix;
  return spec;
}

void JobsWorld::WorldRunner::ComputeStage(const Assignment& a, AttemptResult* result) {
  const Graph& graph = a.spec->graph;
  uint32_t number = StageOfTask(graph, a.id.task).value();
  const Stage& stage = graph.stages[number];
  uint32_t task = a.id.task.number - TasksOfStage(graph, number).first;
  StageInput input;
  for (const Source& source : a.sources) {
    const ModelFile* file = Fetch(a, source, result);
    if (file == nullptr) continue;
    bool broadcast = std::count(stage.broadcasts.begin(), stage.broadcasts.end(),
                                StageOfTask(graph, source.task())) != 0;
    if (file->partitions.size() != (broadcast ? 1 : stage.tasks))
      world_->Fail(ToString(a.id) + " reads a file with other partitions than its stage has");
    const Pairs& rows = file->partitions[broadcast ? 0 : task];
    Pairs& to = broadcast ? input.broadcasts : input.inputs;
    to.insert(to.end(), rows.begin(), rows.end());
  }
  if (!result->lost.empty()) return;
  std::optional<Pairs> records = stage.scan ? ReadSlice(a, result) : Pairs();
  if (!records) return;
  for (const auto& [key, value] : *records) {
    if (std::find(a.skip.begin(), a.skip.end(), key) != a.skip.end()) continue;
    if (IsBad(value)) {
      result->outcome = Outcome::kBadRecord;
      result->bad = {key, "a bad record"};
      return;
    }
    input.records.emplace_back(key, value);
  }
  result->output.skipped = static_cast<uint32_t>(a.skip.size());
  ModelFile file = RunStage(graph, number, task, input, a.partitions);
  // The slice has grown: the next run compiles the query again.
  if (stage.scan && a.spec->standing && world_->random_.Chance(0.05))
    file.counters["kvd.map_bytes"] = 1 << 30;
  Keep(a.id, std::move(file), result);
}

}  // namespace kvd::jobs
