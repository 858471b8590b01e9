// The objects that the parts of a Dispatcher share.
#pragma once

#include <functional>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "server/request/dispatch/request.h"
#include "server/request/protocol/router.h"
#include "server/request/watch/change_polls.h"

namespace kvd::service {

struct Identity {
  ClusterId cluster;
  StoreId store;
  std::string address;
};

struct DispatcherOptions {
  // The limits for requests that wait for an arriving shard, or for a job's output to replace the
  // keys that they read.
  Duration hold_max = milliseconds(2000);
  size_t held_max = 8192;
  size_t held_bytes_max = 64 << 20;
  // The capacities that users share: in the cluster, and in each etcd keyspace.
  size_t leases = 200'000;
  size_t etcd_leases = 4'000'000;
  watch::WatchBudgets watch;
};

struct DispatchContext {
  Loop* const loop;
  Router* const router;
  const Identity identity;
  const DispatcherOptions options;
  // Routes a request again: after a wait or a redirect, or as a part of another request.
  const std::function<void(const RequestPtr&)> dispatch;
  // Ends when the dispatcher's destruction begins. Nothing can be routed from then on.
  Lifetime lifetime = {};
};

}  // namespace kvd::service
