// What tells a store of this cluster from a stranger's, and how a store follows the cluster's
// version: proto/types/cluster_identity.h. Lives on the store's loop.
#pragma once

#include <functional>

#include "server/node/controller_roles.h"

namespace kvd::node {

class NodeIdentity {
 public:
  NodeIdentity(const NodeContext& node, ControllerRoles* roles)
      : node_(node),
        roles_(roles),
        identity_(node.options.identity),
        marked_version_(node.options.marked_version) {}

  const ClusterIdentity& cluster() const { return identity_; }
  // The version that the data directory is marked with.
  uint32_t marked_version() const { return marked_version_; }

  void FillWho(wire::Who* who) const;
  absl::Status CheckWho(const wire::StoreRequest& request) const;
  // Marks the data directory with the announced version, and adopts the version in force.
  void TakeIdentity(const wire::ReportResponse& report);
  // Initialises the cluster, on its first store.
  void Bootstrap(std::function<void(absl::Status)> done);

 private:
  const NodeContext& node_;
  ControllerRoles* const roles_;
  ClusterIdentity identity_;
  uint32_t marked_version_;
};

}  // namespace kvd::node
