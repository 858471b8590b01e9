// store drain --wait.
#pragma once

#include <cstdint>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

// Until the store, which drains, has no replica any more: shows how many are left and what holds
// them up, whenever that changes. Throws Failure if the store serves again or is gone, if nothing
// is done about the replicas that are left, or if the controller can't be reached.
void AwaitDrained(Context& context, uint64_t store);

}  // namespace kvd::kvctl
