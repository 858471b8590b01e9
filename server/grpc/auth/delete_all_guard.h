// Handles a DeleteRange without a range before it runs. Released programs may mean all keys by it,
// but so does a request with a misspelt field name.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::node {
class Node;
}

namespace kvd::service {

// Has the controller open an undo window, or refuse the request, and logs a warning that names
// `caller`. May be called on any loop of the store; calls back on the store's `loop`.
void GuardDeleteAll(Loop* loop, node::Node* node, std::string caller,
                    std::function<void(const absl::Status&)> done);

}  // namespace kvd::service
