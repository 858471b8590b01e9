// The role of a replica, as the API reports it.
#pragma once

#include "kvd/v1/cluster.pb.h"
#include "raft/core/core.h"

namespace kvd::service {

inline v1::GroupStatus::Role ReplicaRoleOf(const raft::Core& core) {
  if (core.IsLeader()) return v1::GroupStatus::LEADER;
  if (core.configuration().IsLearner(core.id())) return v1::GroupStatus::LEARNER;
  return core.role() == raft::Role::kFollower ? v1::GroupStatus::FOLLOWER
                                              : v1::GroupStatus::CANDIDATE;
}

}  // namespace kvd::service
