// Prints the command that reverts a bulk change.
#pragma once

#include <chrono>
#include <cstdint>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

// Prints one line to standard error. `committed` is the commit timestamp of a change of `range`,
// and `window` the time for which the cluster keeps the history before it. Prints nothing if
// `committed` is 0, which means that nothing has changed. `single_change`: no writes followed
// the commit, so the command can spare all later ones.
void PrintUndoHint(const Context& context, const KeyRange& range, uint64_t committed,
                   std::chrono::seconds window, bool single_change);

}  // namespace kvd::kvctl
