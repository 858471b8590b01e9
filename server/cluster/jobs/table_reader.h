// Reads the table descriptors of key ranges from the groups that have them. Lives on the store's
// loop.
#pragma once

#include <functional>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/items.h"
#include "proto/types/table_descriptor.h"
#include "proto/types/timestamp.h"

namespace kvd::node {

// Executes a request as the store itself. It may drop the request if the store is stopping.
using ExecuteRequest = std::function<void(RequestItem, std::function<void(ResponseItem)>)>;

struct TableRead {
  std::vector<KeyRange> ranges;
  Timestamp at;  // 0: the present, not as one snapshot
  // When TablePart::has_rows is determined, at the cost of one scan for each part.
  enum class Probe { kNever, kIfSeveralLayouts, kAlways } probe = Probe::kNever;
  // Each of these keys that exists becomes the prefix of a part without a layout.
  std::vector<std::string> markers = {};
};

// Calls `done` later with the parts of all ranges, in their order. OUT_OF_RANGE if the history at
// `read.at` is gone; any other error is UNAVAILABLE.
void ReadTableParts(Loop* loop, ExecuteRequest execute, TableRead read,
                    std::function<void(absl::StatusOr<std::vector<TablePart>>)> done);

}  // namespace kvd::node
