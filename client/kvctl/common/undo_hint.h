// Prints the command that reverts a bulk change.
#pragma once

#include <chrono>
#include <cstdint>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

// Prints one line to standard error. `committed` is the commit timestamp of a change of `range`,
// and `window` the time for which the cluster keeps the history before it. Prints nothing if
// `committed` is 0, which means that nothing has changed.
void PrintUndoHint(const Context& context, const KeyRange& range, uint64_t committed,
                   std::chrono::seconds window);

}  // namespace kvd::kvctl
