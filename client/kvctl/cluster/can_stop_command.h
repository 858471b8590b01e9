// store can-stop.
#pragma once

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

void AddCanStopCommand(CLI::App* store, Context& context, int* exit_code);

}  // namespace kvd::kvctl
