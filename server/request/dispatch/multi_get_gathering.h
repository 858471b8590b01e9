// A multi-get of keys in several groups. Groups that have responded at an earlier timestamp than
// another group are asked again, so that all keys are read at one timestamp.
#pragma once

#include "server/request/dispatch/dispatch_context.h"

namespace kvd::service {

// Returns whether the request is such a multi-get, and then executes it.
bool GatherMultiGet(const DispatchContext& context, const RequestPtr& request, const Route& route);

}  // namespace kvd::service
