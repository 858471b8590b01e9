// GetQueue: counts or lists the items of a queue at one timestamp.
#pragma once

#include "server/recipes/base/runner.h"

namespace kvd::served {

void GetQueue(Runner* runner, const CallPtr& call);

}  // namespace kvd::served
