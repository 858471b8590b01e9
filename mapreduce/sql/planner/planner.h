// Moves conditions towards the scans, omits unused columns, and chooses the order of joins. Pure.
#pragma once

#include <functional>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/sql/planner/stage_builder.h"

namespace kvd::sql {

// Sets `bytes` and `shape.tasks` of a stream that scans `shape.scan`. It may add to `lines`.
using SizeScan = std::function<void(Stream*)>;

struct PlanOptions {
  uint64_t memory_bytes = 0;  // the limit of a task
  uint64_t cores = 1;         // of the cluster; at least 1
  // Permits stages that read rows a second time: the semi-joins of JoinGraph::ReducersOf, and the
  // sample of a parallel sort.
  bool may_rescan = false;
  bool sorts_in_parallel = false;  // requires cluster version 22
  bool moves_conditions = true;    // see Environment::optimises
};

// The stages, each after those that it reads. The ranges that they scan do not depend on the sizes.
absl::StatusOr<std::vector<Stream>> PlanStages(const LogicalQuery& query, const SizeScan& size_scan,
                                               const PlanOptions& options);

}  // namespace kvd::sql
