// The names of a cluster's roles in logs, metrics, probes and kvctl. Pure.
#pragma once

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvd/v1/common.pb.h"

namespace kvd {

inline const char* RoleName(v1::ClusterRole::Kind kind) {
  switch (kind) {
    case v1::ClusterRole::PRIMARY: return "primary";
    case v1::ClusterRole::READ_ONLY: return "read-only";
    case v1::ClusterRole::STANDBY: return "standby";
    case v1::ClusterRole::REPLACED: return "replaced";
    default: return "unknown";
  }
}

// The name, and the cluster's primary or successor.
inline std::string RoleText(const v1::ClusterRole& role) {
  if (role.kind() == v1::ClusterRole::PRIMARY || role.peer_cluster_id() == 0)
    return RoleName(role.kind());
  return absl::StrCat(RoleName(role.kind()),
                      role.kind() == v1::ClusterRole::REPLACED ? " by" : " of", " cluster ",
                      role.peer_cluster_id(), " at ", absl::StrJoin(role.peer_addresses(), ","));
}

}  // namespace kvd
