#include "client/kvctl/text/cluster/stop_check.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/types/cluster_identity.h"

namespace kvd::kvctl {
namespace {

// Why the voter does not count towards a majority; null if it does.
const char* DefectOf(const v1::ReplicaStatus& voter, const v1::GroupStatus& leader,
                     const StoreAnswers& answers) {
  constexpr uint64_t kLagEntriesMax = 2'000;
  auto answer = answers.find(voter.store_id());
  if (answer == answers.end()) return "was removed";
  if (!answer->second.ok()) return "does not respond";
  const v1::StatusResponse& status = *answer->second;
  if (status.stopping()) return "is about to stop";
  auto own = std::ranges::find(status.groups(), leader.group_id(), &v1::GroupStatus::group_id);
  if (own == status.groups().end() || own->replica_id() != voter.replica_id())
    return "has lost its replica";
  if (!own->damage().empty()) return "has corrupt data";
  if (status.disk_state() == v1::StatusResponse::DISK_LOW ||
      status.disk_state() == v1::StatusResponse::DISK_CRITICAL)
    return "is low on disk space";
  // Older programs do not set catching_up.
  bool lags = status.program_cluster_version() < kGroupSizeClusterVersion &&
              (own->applied_index() + kLagEntriesMax < leader.commit_index() ||
               own->leader_store_id() == 0 || voter.progress() == "SNAPSHOT");
  return own->catching_up() || own->rebuilding() || lags ? "is catching up" : nullptr;
}

// Empty if the group does not need the store.
std::string ObstacleIn(const v1::GroupStatus& group, uint64_t store, const StoreAnswers& answers) {
  int voters = 0, remaining = 0;
  bool votes = false, joins = false;
  std::string defects;
  for (const v1::ReplicaStatus& replica : group.replicas()) {
    joins |= !replica.voter() && replica.store_id() == store;
    if (!replica.voter()) continue;
    ++voters;
    if (replica.store_id() == store) {
      votes = true;
    } else if (const char* defect = DefectOf(replica, group, answers)) {
      absl::StrAppend(&defects, "; store ", replica.store_id(), " ", defect);
    } else {
      ++remaining;
    }
  }
  // The new replica can become a voter between this check and the stop.
  if (joins && !defects.empty()) return "is adding a replica on this store" + defects;
  if (!votes) return "";
  if (group.role() != v1::GroupStatus::LEADER) return "has no leader" + defects;
  if (group.joint()) return "is changing its voters";
  if (remaining > voters / 2) return "";
  return absl::StrCat("would have ", remaining, " of ", voters, " voters, and needs ",
                      voters / 2 + 1, defects);
}

}  // namespace

std::vector<std::string> ObstaclesToStop(uint64_t store, const StoreAnswers& answers,
                                         bool ignores_sole_voters) {
  auto rank = [](const v1::GroupStatus& group) {
    return std::tuple(!group.replicas().empty(), group.term(),
                      group.role() == v1::GroupStatus::LEADER, group.last_index());
  };
  std::map<uint64_t, const v1::GroupStatus*> newest;
  for (const auto& [id, answer] : answers) {
    if (!answer.ok()) continue;
    for (const v1::GroupStatus& group : answer->groups()) {
      const v1::GroupStatus*& known = newest[group.group_id()];
      if (known == nullptr || rank(group) > rank(*known)) known = &group;
    }
  }
  if (newest.empty()) return {"no store with a replica responds"};
  std::vector<std::string> obstacles;
  for (const auto& [id, group] : newest) {
    if (ignores_sole_voters && group->replicas_size() == 1) continue;
    std::string obstacle = ObstacleIn(*group, store, answers);
    if (!obstacle.empty()) obstacles.push_back(absl::StrCat("group ", id, " ", obstacle));
  }
  return obstacles;
}

}  // namespace kvd::kvctl
