// Turns the output of a call into an HTTP response. For the gateway's thread.
#pragma once

#include <memory>

#include "server/etcd/gateway/call_bridge.h"
#include "server/etcd/gateway/probes.h"
#include "server/http/http_handler.h"

namespace kvd::etcd {

// Each task takes a call that has started, and cancels it if it is destroyed before the call ends.

// Responds with the call's result as JSON: one object, or a stream of objects.
std::unique_ptr<service::HttpTask> MakeCallTask(std::shared_ptr<CallBridge> call, Method method);
// The probe passes if the call succeeds in time.
std::unique_ptr<service::HttpTask> MakeHealthTask(std::shared_ptr<CallBridge> call, Probe probe);

}  // namespace kvd::etcd
