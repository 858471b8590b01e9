// A multi-get whose keys several groups own: each is asked for its own, and those that answered as
// of an earlier timestamp than another once more, so that all keys are read at one timestamp.
#pragma once

#include "server/request/dispatch/dispatch_context.h"

namespace kvd::service {

// Returns whether the request is such a multi-get, and then executes it.
bool GatherMultiGet(const DispatchContext& context, const RequestPtr& request, const Route& route);

}  // namespace kvd::service
