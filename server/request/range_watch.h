// A watch of the store's own, which reads its responses as they come. Lives on the dispatcher's
// loop.
#pragma once

#include <memory>

#include "server/recipes/base/context.h"

namespace kvd::service {

class Dispatcher;

// See served::Context::watch. The result must not outlive the dispatcher.
std::shared_ptr<void> WatchRange(Loop* loop, Dispatcher* dispatcher, v1::WatchRequest request,
                                 served::WatchCallback callback);

}  // namespace kvd::service
