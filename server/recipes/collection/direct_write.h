// Executes a client's ordinary write of a collection's keys, so that the indexes stay right or the
// collection is marked as needing a repair. See docs/internals/collections.md.
#pragma once

#include "server/recipes/base/runner.h"

namespace kvd::served {

// Responds as to the unchanged write. Requires: BypassedCollections is not empty for the call.
void ExecuteDirectWrite(Runner* runner, const CallPtr& call);

}  // namespace kvd::served
