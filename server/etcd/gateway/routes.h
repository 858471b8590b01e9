// The paths of etcd's JSON gateway. Thread-safe.
#pragma once

#include <optional>
#include <string_view>

#include "server/etcd/api/call.h"

namespace kvd::etcd {

// What follows /v3/ or /v3beta/; nothing if the path begins otherwise.
std::optional<std::string_view> WithoutVersion(std::string_view path);

// `route`: a path without its version, such as "kv/range". Null if no method has it.
Method MethodAt(std::string_view route);

}  // namespace kvd::etcd
