// A store between its databases and its services: the groups here on their host, the node that
// makes the store one of a cluster, and what the store sees to by itself once a second. Lives on
// the loop.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "raft/host/host_set.h"
#include "server/daemon/disk/disk_room.h"
#include "server/daemon/disk/group_states.h"
#include "server/daemon/disk/state_rebuild.h"
#include "server/daemon/identity/identity_watch.h"
#include "server/daemon/identity/log_counts.h"
#include "server/daemon/identity/promise_limit.h"
#include "server/daemon/identity/store_membership.h"
#include "server/daemon/monitoring/role_log.h"
#include "server/daemon/monitoring/status_log.h"
#include "server/daemon/pacing/quota_pacer.h"
#include "server/daemon/store_network.h"
#include "server/group/maintenance/verifier.h"
#include "server/node/node.h"

namespace kvd::server {

class Store {
 public:
  // What a store is made of besides itself.
  struct Environment {
    const ServerOptions& options;
    Loop* loop;
    std::vector<Loop*> group_loops;
    StoreFiles* files;     // settled
    Databases* databases;  // open
    GroupStates* states;   // open
    StoreNetwork* network;
  };
  // All given outlive it. Connects the network.
  explicit Store(const Environment& environment);

  // On the loop. Starts the groups from their logs, and the node.
  absl::Status Start();
  // From now on the store sees to what is due once a second. After the services have started.
  void Watch();
  // Begins to end: asks other stores to lead what is led here.
  void HandOver();
  bool LeadsOthers() const { return server::LeadsOthers(hosts_); }
  // Answers what still waits. After the services and the network have stopped.
  void Stop();

  // Off the loop, which has ended: waits for what is done away from it.
  void StopWorkers();

  // Told whether the store can serve, once a second, on the loop. Before Watch.
  std::function<void(bool)> on_serves;
  // The same. Thread-safe.
  bool serves() const { return serves_; }
  // Whether all its replicas are voters with a current state. Thread-safe.
  bool caught_up() const { return std::chrono::steady_clock::now() < caught_up_until_.load(); }

  node::Node* node() { return &node_; }
  FileWriter* writer() { return &writer_; }
  raft::HostSet* hosts() { return &hosts_; }
  const DiskRoom& disk() const { return disk_; }
  const shard::Verifier& verifier() const { return verifier_; }
  StateRebuild* rebuild() { return &rebuild_; }

 private:
  const Environment environment_;
  // Each uses only those above it.
  FileWriter writer_{environment_.loop, environment_.files};
  PromiseLimit promise_limit_;
  raft::HostSet hosts_;
  ThreadWorker worker_;  // verifies, and removes files
  shard::Verifier verifier_;
  StateRebuild rebuild_;
  DiskRoom disk_;
  node::Node node_;
  StoreMembership membership_;
  IdentityWatch identity_watch_;
  LogCounts log_counts_;
  StatusLog status_log_;
  RoleLog role_log_;
  QuotaPacer pacer_{environment_.loop, &hosts_};
  std::unique_ptr<Timer> timer_;
  std::atomic<bool> serves_{false};
  // The finding expires, because the process may have been paused since.
  std::atomic<std::chrono::steady_clock::time_point> caught_up_until_{};
};

}  // namespace kvd::server
