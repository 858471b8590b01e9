#include "server/daemon/monitoring/role_log.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "proto/types/role_text.h"
#include "server/controller/standby/standby_role.h"
#include "server/health/standby_troubles.h"

namespace kvd::server {

void RoleLog::Note(node::Node* node) {
  NoteRole(node->role().get());
  if (node->standby() != nullptr && node->standby()->leads()) {
    NoteProblems(node->standby()->Describe());
  } else {
    problems_.clear();
  }
}

void RoleLog::NoteRole(const v1::ClusterRole& role) {
  // A cluster that has never changed its role logs nothing.
  if (role.epoch() == 0) return;
  std::string text = absl::StrCat("role=", RoleName(role.kind()));
  if (role.peer_cluster_id() != 0) {
    absl::StrAppend(&text,
                    role.kind() == v1::ClusterRole::PRIMARY    ? " former_primary="
                    : role.kind() == v1::ClusterRole::REPLACED ? " successor="
                                                               : " primary=",
                    role.peer_cluster_id());
  }
  if (std::exchange(role_, text) != text) spdlog::info("the cluster has {}", text);
}

void RoleLog::NoteProblems(const v1::StandbyStatus& status) {
  std::map<std::string, std::string> before = std::exchange(problems_, {});
  for (const health::Trouble& trouble : health::TroublesOf(status)) {
    const std::string key = trouble.name() + " " + trouble.subject();
    problems_[key] = trouble.name();
    if (before.erase(key) == 0) spdlog::warn("problem={}: {}", trouble.name(), trouble.what());
  }
  for (const auto& [key, name] : before) spdlog::info("problem={} has ended", name);
}

}  // namespace kvd::server
