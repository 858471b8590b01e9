#include "client/kvctl/text/cluster/cluster_text.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "client/kvctl/text/cluster/controller_text.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/version/version.h"
#include "proto/types/error.h"
#include "proto/types/role_text.h"

namespace kvd::kvctl {
namespace {

std::string ReplicaStateName(const v1::StatusResponse& store) {
  std::string name = "up";
  for (const v1::GroupStatus& group : store.groups()) {
    if (group.rebuilding()) return "rebuilding";
    if (!group.damage().empty()) name = "damaged";
  }
  return name;
}

// The highest commit index that is known of each group.
using Commits = std::map<uint64_t, uint64_t>;

std::string DiskText(const v1::StatusResponse& store) {
  const char* state = store.disk_state() == v1::StatusResponse::DISK_LOW        ? "LOW, "
                      : store.disk_state() == v1::StatusResponse::DISK_CRITICAL ? "CRITICAL, "
                                                                                : "";
  return absl::StrCat(state, HumanBytes(store.disk_free_bytes()), " free");
}

std::string DownJson(uint64_t store, const std::string& address, const absl::Status& why) {
  return absl::StrCat("{\"store_id\": ", store, ", \"address\": ", JsonText(address),
                      ", \"error\": ", JsonText(std::string(why.message())), "}");
}

std::vector<std::string> Row(uint64_t store, const std::string& address,
                             const v1::StatusResponse& answer, const Commits& commits) {
  int leads = 0;
  uint64_t lag = 0;
  for (const v1::GroupStatus& group : answer.groups()) {
    leads += group.role() == v1::GroupStatus::LEADER ? 1 : 0;
    uint64_t commit = commits.at(group.group_id());
    lag += commit - std::min(commit, group.applied_index());
  }
  return {std::to_string(store),
          Escape(address),
          ReplicaStateName(answer),
          std::to_string(answer.groups_size()),
          std::to_string(leads),
          std::to_string(lag),
          HumanBytes(answer.data_bytes()),
          HumanBytes(answer.log_bytes()),
          DiskText(answer),
          absl::StrCat(answer.uptime_s(), " s"),
          Escape(VersionText(answer.version(), answer.commit()))};
}

// The cluster's version; while stores run an older program than others, which ones hold it back.
// Empty if no store tells it.
std::string ClusterVersionText(const StoreAnswers& answers) {
  uint32_t version = 0, served = 0;
  for (const auto& [store, answer] : answers) {
    if (!answer.ok()) continue;
    version = std::max(version, answer->cluster_version());
    served = std::max(served, answer->program_cluster_version());
  }
  if (served == 0) return "";
  std::string older;
  for (const auto& [store, answer] : answers) {
    if (answer.ok() && answer->program_cluster_version() < served)
      absl::StrAppend(&older, older.empty() ? "" : ",", store);
  }
  if (older.empty()) return absl::StrCat("  version ", version);
  return absl::StrCat("  version ", version, "; ", served,
                      " once these stores are upgraded: ", older);
}

// Empty if no store tells the role.
std::string NewestRoleText(const StoreAnswers& answers) {
  const v1::ClusterRole role = NewestRole(answers);
  return role.kind() == v1::ClusterRole::KIND_UNSPECIFIED ? "" : "  " + Escape(RoleText(role));
}

// Empty if no copy is in progress.
std::string CopiesText(const StoreAnswers& answers) {
  std::vector<std::vector<std::string>> rows = {
      {"COPY", "GROUP", "TO STORE", "DONE", "SIZE", "RATE", "REMAINING"}};
  for (const auto& [store, answer] : answers) {
    if (!answer.ok()) continue;
    for (const v1::Copy& copy : answer->copies()) {
      rows.push_back(
          {copy.kind() == v1::Copy::SHARD ? absl::StrCat("shard ", copy.shard_id())
           : copy.kind() == v1::Copy::LOG ? "log"
                                          : "snapshot",
           std::to_string(copy.group_id()), std::to_string(copy.store_id()),
           HumanBytes(copy.bytes()), HumanBytes(copy.total_bytes()),
           HumanBytes(copy.bytes_per_second()) + "/s",
           copy.remaining_s() == 0 ? "unknown" : absl::StrCat(copy.remaining_s(), " s")});
    }
  }
  return rows.size() == 1 ? "" : "\n" + Table(rows);
}

}  // namespace

bool IsRefusal(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status) ||
         ReasonOf(status) == ErrorReason::kPermissionsUnknown ||
         ReasonOf(status) == ErrorReason::kRateLimited;
}

v1::ClusterRole NewestRole(const StoreAnswers& answers) {
  // A role from a data group lists no standbys.
  auto rank = [](const v1::ClusterRole& role) {
    return std::tuple(role.epoch(), role.kind(), role.standby_ids_size());
  };
  v1::ClusterRole newest;
  for (const auto& [store, answer] : answers) {
    if (answer.ok() && rank(answer->role()) > rank(newest)) newest = answer->role();
  }
  return newest;
}

std::string StatusText(const v1::MembersResponse& members, const StoreAnswers& answers, bool json) {
  Commits commits;
  for (const auto& [store, answer] : answers) {
    if (!answer.ok()) continue;
    for (const v1::GroupStatus& group : answer->groups()) {
      uint64_t& commit = commits[group.group_id()];
      commit = std::max(commit, group.commit_index());
    }
  }
  std::vector<std::vector<std::string>> rows = {{"STORE", "ADDRESS", "STATE", "GROUPS", "LEADS",
                                                 "LAG", "DATA", "LOG", "DISK", "UPTIME",
                                                 "VERSION"}};
  std::string objects;
  for (const auto& store : members.stores()) {
    const auto& answer = answers.at(store.store_id());
    absl::StrAppend(&objects, objects.empty() ? "" : ", ",
                    answer.ok() ? ToJson(*answer)
                                : DownJson(store.store_id(), store.address(), answer.status()));
    if (answer.ok()) {
      rows.push_back(Row(store.store_id(), store.address(), *answer, commits));
    } else {
      rows.push_back({std::to_string(store.store_id()), Escape(store.address()),
                      IsRefusal(answer.status()) ? "refused" : "down"});
    }
  }
  if (!json)
    return absl::StrCat("cluster ", members.cluster_id(), ClusterVersionText(answers),
                        NewestRoleText(answers), "\n", Table(rows), CopiesText(answers));
  return absl::StrCat("{\"cluster_id\": \"", members.cluster_id(), "\", \"stores\": [", objects,
                      "]}\n");
}

namespace {

// How the leader gets on with a replica. No other replica knows; and the progress from before a
// replica fell silent says nothing of now.
std::string ProgressText(const v1::GroupStatus& group, const v1::ReplicaStatus& replica) {
  constexpr uint64_t kSilentMs = 5'000;
  // The highest value, which a leader also reports if the replica has never responded to it.
  constexpr uint64_t kDayMs = 86'400'000;
  if (replica.store_id() == group.leader_store_id()) return "leader";
  if (group.role() != v1::GroupStatus::LEADER) return "-";
  if (replica.last_contact_ms() >= kDayMs) return "silent";
  if (replica.last_contact_ms() >= kSilentMs)
    return absl::StrCat("silent for ", replica.last_contact_ms() / 1000, " s");
  return Escape(replica.progress());
}

}  // namespace

std::string GroupText(const v1::GroupStatus& group, bool json) {
  if (json) return ToJson(group) + "\n";
  std::vector<std::vector<std::string>> rows = {
      {"STORE", "REPLICA", "ADDRESS", "VOTES", "MATCH", "PROGRESS"}};
  bool led = group.role() == v1::GroupStatus::LEADER;
  for (const auto& r : group.replicas()) {
    rows.push_back({std::to_string(r.store_id()), std::to_string(r.replica_id()),
                    Escape(r.address()), r.voter() ? "yes" : "learner",
                    led ? std::to_string(r.match_index()) : "-", ProgressText(group, r)});
  }
  return Table(rows);
}

}  // namespace kvd::kvctl
