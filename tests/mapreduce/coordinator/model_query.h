// Queries of simulated jobs: random trees of stages whose rows depend on all of their sources. The
// text of such a query is the seed of its tree. Pure.
#pragma once

#include "tests/mapreduce/coordinator/model.h"

namespace kvd::jobs {

// Ends the text of a continuous query. JobSpec::standing is cleared when its last run is cancelled.
inline constexpr std::string_view kViewSuffix = " view";

// With one task in each stage. The result does not depend on the number of tasks.
Graph ModelGraph(const JobSpec& spec);

struct StageInput {
  Pairs records;  // of the split, without bad ones
  Pairs inputs;
  Pairs broadcasts;
};

// `task`: from 0, within the stage.
ModelFile RunStage(const Graph& graph, uint32_t stage, uint32_t task, const StageInput& input,
                   uint32_t partitions);

// `records`: of all inputs. The rows of the result are sorted.
Reference RunQueryAtOnce(const JobSpec& spec, const Pairs& records);

}  // namespace kvd::jobs
