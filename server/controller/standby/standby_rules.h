// The transitions of a cluster's role: docs/internals/standby/roles.md. Pure.
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "server/cluster/records/standby_machine.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

bool HasCompleteCopy(const StandbyRecord& record);
inline bool IsFollowing(const StandbyRecord& record) {
  return record.has_source() && record.stopped().empty();
}
inline bool HidesVersions(const GroupRole& role) { return role.hidden_upto() != 0; }
// A cluster that has discarded its tail has a complete state once those versions are deleted.
inline bool CanBePromoted(const StandbyRecord& record) {
  return record.promotable() || (HasCompleteCopy(record) && !HidesVersions(record.role()));
}
// The histories whose data the cluster has, for OfferRequest. `own` is its history record.
std::vector<internal::v1::HistoryPosition> PositionsOf(const StandbyRecord& record,
                                                       const internal::v1::HistoryRecord& own);
// The position in the primary's history. Requires: the record has a source.
internal::v1::HistoryPosition SourcePosition(const StandbyRecord& record);
// The timestamp to which the cluster can return, of those up to `common`; 0: none.
uint64_t ReachableTimestamp(const StandbyRecord& record, const ClusterFacts& facts,
                            uint64_t common);
// Whether a return to `kept` discards writes that clients could read.
bool DiscardsWrites(const StandbyRecord& record, uint64_t kept);

// Starts a new epoch, which all groups must acknowledge.
void NextEpoch(const ClusterFacts& facts, StandbyRecord* record);
// Requires: the cluster is a primary.
void BeginFence(const ClusterFacts& facts, StandbyRecord* record);
// `fenced_at` is the highest timestamp at which a group has stopped its writes.
void CompleteFence(const ClusterFacts& facts, Timestamp fenced_at, StandbyRecord* record);
// Carries out the intent. Requires: the cluster is read-only, and hides nothing.
void BeginFollowing(const ClusterFacts& facts, StandbyRecord* record);
// Makes the cluster writable. `forced`: its primary may have later writes, and is replaced only
// with `replaces`. FAILED_PRECONDITION without a complete copy.
absl::Status Promote(const ClusterFacts& facts, bool forced, StandbyRecord* record,
                     bool replaces = false);
// Names a primary the successor of the cluster that it was promoted from.
absl::Status NameSuccessor(const ClusterFacts& facts, StandbyRecord* record);
// Makes the cluster read-only for its successor, unless it has changed its role since that
// promotion.
absl::Status AcceptSuccessor(const ClusterFacts& facts, const internal::v1::Takeover& successor,
                             StandbyRecord* record);
// Begins or aborts the follower's planned promotion, as its request says.
absl::Status UpdateFence(const internal::v1::OfferRequest& request, const ClusterFacts& facts,
                         internal::v1::StandbyFollower* follower, StandbyRecord* record);
// For a follow that cannot be carried out.
void GiveUpIntent(const ClusterFacts& facts, const std::string& reason, StandbyRecord* record);

// The simulator calls it after every event.
void CheckState(const StandbyRecord& record);
// The leader calls it before it logs a change.
void CheckTransition(const StandbyRecord& before, const StandbyRecord& after);

// The highest safe point that the cluster's role and its standbys allow.
Timestamp StandbyPin(const StandbyRecord& record);

}  // namespace kvd::node
