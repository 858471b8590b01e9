// Sends this store's periodic report to the controller's leader, and passes each part of the
// response to its owner. Lives on the store's loop.
#pragma once

#include <map>
#include <string>

#include "proto/foundation/base/limits.h"
#include "server/cluster/replicas/keyspace_sync.h"
#include "server/cluster/replicas/load_report.h"
#include "server/cluster/replicas/quota_sync.h"
#include "server/node/garbage_limits.h"
#include "server/node/group_recovery.h"
#include "server/node/known_role.h"
#include "server/node/lane.h"
#include "server/node/node_identity.h"
#include "server/node/store_standing.h"

namespace kvd::node {

class StoreReporter {
 public:
  struct Parts {
    LaneSet* lanes;
    NodeIdentity* identity;
    StoreStanding* standing;
    GroupRecovery* recovery;
    GarbageLimits* garbage;
    Importer* importer;
    KnownRole* role;
  };

  StoreReporter(const NodeContext& node, const Parts& parts)
      : node_(node),
        parts_(parts),
        load_report_(node.host, node.groups),
        keyspace_sync_(node.groups, node.routing) {}

  // Sends a report if one is due.
  void Tick();
  void ReportSoon();
  // Whether the controller's leader has heard of this store and what it holds.
  bool reported() const { return reported_term_ != 0; }

  std::chrono::seconds token_lifetime() const { return token_lifetime_; }

 private:
  void Report();
  bool FillReport(wire::ReportRequest* report);
  void ReportToAnybody(const wire::StoreRequest& report);
  void OnReported(absl::StatusOr<wire::StoreResponse> answer);
  void TakeAnswer(const wire::ReportResponse& report);
  void TakeHistory(const std::string& serialized);
  void HandOver(GroupId group, StoreId to);

  const NodeContext& node_;
  const Parts parts_;
  LoadReport load_report_;
  KeyspaceSync keyspace_sync_;
  QuotaSync quota_sync_{node_.groups};
  MonotonicTime next_report_ = kLongAgo;
  std::chrono::seconds token_lifetime_{kTokenSecondsDefault};
  bool reporting_ = false;
  // The address that another store named for the controller's leader, if it differs from the known
  // one. Either can be outdated, so it is used for one report only.
  std::string moved_leader_address_;
  size_t asked_anybody_ = 0;                    // how often
  uint64_t reported_term_ = 0;                  // of the leader that knows everything; 0: none
  uint64_t report_number_ = 0;                  // of the last report
  std::map<GroupId, ReplicaId> reported_held_;  // as it was told
  std::map<GroupId, ReplicaId> reporting_held_;
};

}  // namespace kvd::node
