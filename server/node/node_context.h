// The options and callbacks of a node, and the objects that all its parts use.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/cluster/replicas/groups.h"
#include "server/cluster/replicas/importer.h"
#include "server/cluster/replicas/load_report.h"
#include "server/cluster/routing/group_caller.h"
#include "server/cluster/routing/routing.h"
#include "server/controller/cluster/controller_role.h"
#include "server/node/issued_timestamps.h"
#include "server/request/dispatcher.h"

namespace kvd::node {

struct NodeOptions {
  ClusterId cluster;
  StoreId store;
  std::string address;                             // told to others
  uint64_t nonce = 0;                              // that it joined with
  ClusterIdentity identity;                        // as the store last knew it
  uint32_t marked_version = kFirstClusterVersion;  // that its data directory is marked with
  // The highest cluster version that the store reports. The simulator lowers it.
  uint32_t program_version = kProgramClusterVersion;
  // raft/transport/store_copies.h. 0: this process has no part in it.
  uint64_t life = 0;
  uint64_t count_at_start = 0;
  // Addresses that the store was told to join at: stores that have moved are found there.
  std::vector<std::string> seeds;
  // While this store leads the controller, a new store needs an invitation to join.
  bool invited_only = false;
  uint32_t cores = 1;
  uint64_t quota_period_us = 0;              // of the CPU quota; 0: there is none
  uint64_t background_bytes_per_second = 0;  // beside requests; 0: by the cores
  std::map<std::string, std::string> labels;
  Duration report_interval = milliseconds(1000);
  std::function<DiskSpace()> disk_space;                      // may be empty
  std::function<double()> cpu_pressure = [] { return 0.0; };  // see background_pace.h
  ControllerOptions controller;
  ImporterOptions importer;
  service::DispatcherOptions dispatcher;
};

// Callbacks that the node's owner sets. Each may be empty.
struct NodeEvents {
  // Marks the data directory with a version of the cluster, durably, so that programs that do not
  // serve it refuse the directory. It does not wait: it fails until the mark is durable, and is
  // called again after each report. Without it the store stays at the version that it started with.
  std::function<absl::Status(uint32_t version)> mark_version;
  // Told whenever something new is known of the cluster's identity.
  std::function<void(const ClusterIdentity&)> on_identity;
  // Told once: the data directory is an old copy, and other stores know that this one had
  // `log_count` syncs of its log. Nothing of this process counts any more.
  std::function<void(uint64_t log_count)> on_old_copy;
  // Told once: another process runs on a copy of this store's data directory.
  std::function<void()> on_second_copy;
  // Told when another cluster answers at the address of a store of this one, or looks here for one
  // of its own: which, and why.
  std::function<void(const std::string& why)> on_stranger;
  // Told whenever an answer of the controller's was taken in.
  std::function<void()> on_routing;
  // Called with each report to the controller before it is sent, to add to it. May be empty.
  std::function<void(wire::ReportRequest*)> on_report;
  // Called once, when Node::removed() becomes true.
  std::function<void()> on_removed;
};

// The Node owns these objects, or they outlive it. All belong to the store's loop.
struct NodeContext {
  // Whether the controller has reported that the store was removed from the cluster.
  bool IsGone(StoreId store) const {
    auto known = routing->stores().find(store);
    return known != routing->stores().end() && known->second.gone;
  }

  absl::Status NotLeader(GroupId group) const {
    StoreId leader = host->LeaderStore(group);
    if (!leader) leader = routing->LeaderOf(group);
    if (leader == options.store) leader = StoreId();
    return NotLeaderError(group, leader, leader ? routing->AddressOf(leader) : "");
  }

  // The replica here if it leads the group, or else a NotLeader error.
  absl::StatusOr<LocalGroup*> Leading(uint64_t group_id) const {
    GroupId group(group_id);
    LocalGroup* local = groups->Find(group);
    if (local == nullptr || !local->group->leads()) return NotLeader(group);
    return local;
  }

  Loop* const loop;
  raft::HostSet* const host;
  Groups* const groups;
  const NodeOptions& options;
  const NodeEvents* const events;
  client::Routing* const routing;
  GroupCaller* const caller;
  IssuedTimestamps* const issued;
  shard::PrimaryClock* const primary_clock;
  // Sends the next report to the controller early.
  const std::function<void()> report_soon;
  // Expires when the node stops.
  const Lifetime::Observer lifetime;
};

}  // namespace kvd::node
