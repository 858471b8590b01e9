// Replicates the controller's definition of each etcd keyspace in the group that holds it, if this
// store leads that group, and reports the result. Lives on the store's loop.
#pragma once

#include <memory>
#include <set>

#include "kvd/internal/v1/store.pb.h"
#include "server/cluster/replicas/groups.h"
#include "server/cluster/routing/routing.h"

namespace kvd::node {

class KeyspaceSync {
 public:
  // Both outlive it.
  KeyspaceSync(Groups* groups, const client::Routing* routing)
      : groups_(groups), routing_(routing) {}

  // Returns whether the store should report early, because a change is waiting for that.
  bool Tick(MonotonicTime now, uint32_t cluster_version);
  void Fill(internal::v1::KeyspacesReport* report) const;

 private:
  struct Progress {
    std::set<GroupId> proposing;
    bool unreported = false;
  };

  void Configure(const KeyspaceSpec& spec, uint32_t cluster_version, shard::DataGroup* group);

  Groups* const groups_;
  const client::Routing* const routing_;
  const std::shared_ptr<Progress> progress_ = std::make_shared<Progress>();
  uint64_t newest_version_ = 0;
  MonotonicTime changed_at_ = kLongAgo;
};

}  // namespace kvd::node
