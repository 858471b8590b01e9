// The services of a store on which locks, queues and collections are built. They behave as for a
// client: keys may belong to any group, and its leader may run an earlier release.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/loop.h"
#include "server/request/protocol/paged_scan.h"

namespace kvd::served {

using WatchCallback = std::function<void(const absl::StatusOr<v1::WatchResponse>&)>;

struct Context {
  Loop* loop = nullptr;
  // Permissions are not checked, and the store's own keys may be named.
  service::ItemExecutor execute;
  // Calls back when the watch has begun and for each later response, never immediately. The watch
  // ends with its first error, or when the result is destroyed.
  std::function<std::shared_ptr<void>(v1::WatchRequest, WatchCallback)> watch;
  // Whether this store believes that one group has both keys.
  std::function<bool(std::string_view, std::string_view)> in_one_group;
  // The cluster has at least this version.
  uint32_t cluster_version = 0;
};

}  // namespace kvd::served
