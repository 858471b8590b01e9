// Recovers a group that has permanently lost its majority from the replica here, and reports the
// resulting members to the controller. Lives on the store's loop.
#pragma once

#include <functional>

#include "kvd/v1/cluster.pb.h"
#include "server/cluster/replicas/recovery_marks.h"
#include "server/node/node_context.h"

namespace kvd::node {

class GroupRecovery {
 public:
  GroupRecovery(const NodeContext& node, const ClusterIdentity& identity)
      : node_(node), identity_(identity), recovery_marks_(node.groups) {}

  // Makes the replica here its group's only voter: v1::Cluster::RecoverGroup. `done` once that is
  // committed and applied, or with the reason why not.
  void Recover(const v1::RecoverGroupRequest& request, std::function<void(absl::Status)> done);
  // Adds the groups whose members differ from the controller's map.
  void FillMembers(wire::ReportRequest* report) const;
  // See RecoveryMarks.
  void Follow(const wire::HistoryRecord& history) { recovery_marks_.Follow(history); }

 private:
  absl::Status MayRecover(const v1::RecoverGroupRequest& request) const;
  absl::Status CheckGone(const v1::RecoverGroupRequest& request) const;

  const NodeContext& node_;
  const ClusterIdentity& identity_;
  RecoveryMarks recovery_marks_;
};

}  // namespace kvd::node
