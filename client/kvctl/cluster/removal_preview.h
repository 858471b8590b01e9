// store remove --dry-run.
#pragma once

#include <cstdint>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

// Shows the groups that would lose a replica. Throws Failure if the store is unknown, or if it has
// replicas and is not `lost`.
void PreviewRemoval(Context& context, uint64_t store, bool lost);

}  // namespace kvd::kvctl
