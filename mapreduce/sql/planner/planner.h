// Moves conditions towards the scans, omits unused columns, and chooses the order of joins. Pure.
#pragma once

#include <functional>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/sql/planner/stage_builder.h"

namespace kvd::sql {

// Sets `bytes` and `shape.tasks` of a stream that scans `shape.scan`.
using SizeScan = std::function<void(Stream*)>;

// The stages, each after those that it reads. The ranges that they scan do not depend on the sizes.
// `may_rescan` permits the semi-joins of JoinGraph::ReducersOf, which scan small tables again.
absl::StatusOr<std::vector<Stream>> PlanStages(const LogicalQuery& query, const SizeScan& size_scan,
                                               uint64_t memory_bytes, bool may_rescan);

}  // namespace kvd::sql
