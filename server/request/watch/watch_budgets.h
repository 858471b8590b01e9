// Bounds on the work and the memory of watches. None of them changes which events a watch delivers.
#pragma once

#include <cstddef>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"

namespace kvd::watch {

struct WatchBudgets {
  // The polls that may wait on a loop. Their owners share them.
  size_t polls_max = 400'000;
  // One step of a history search reads this many versions, or bytes of values.
  size_t step_versions_max = Budget<size_t>(4'000, 32);
  size_t step_bytes_max = Budget<size_t>(4 << 20, 4 << 10);
  // Steps in progress on a loop. A step that waits for the disk holds the blocks that it reads.
  size_t steps_max = Budget<size_t>(2, 1);
  // The result of one search, and the results of all searches on a loop. A search needs twice the
  // size of its result until it is complete.
  size_t search_bytes_max = Budget<size_t>(16 << 20, 8 << 10);
  size_t searches_bytes_max = Budget<size_t>(64 << 20, 32 << 10);
  // One response of a group: versions read from the engine, and bytes of events.
  size_t page_versions_max = Budget<size_t>(1'000, 10);
  size_t page_bytes_max = Budget<size_t>(kScanPageBytesMax, 1 << 10);
  // Events of one group that a reader buffers before it waits for the slower groups.
  size_t read_ahead_bytes_max = Budget<size_t>(1 << 20, 1 << 10);
  // A message to the client, unless the request sets page_bytes.
  size_t message_bytes = Budget<size_t>(kScanPageBytesDefault, 1 << 10);
};

}  // namespace kvd::watch
