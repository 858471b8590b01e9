// The role of a replica and the copies of a store, as the public API reports them.
#pragma once

#include "kvd/v1/cluster.pb.h"
#include "raft/core/core.h"
#include "server/node/node.h"

namespace kvd::service {

inline v1::GroupStatus::Role ReplicaRoleOf(const raft::Core& core) {
  if (core.IsLeader()) return v1::GroupStatus::LEADER;
  if (core.configuration().IsLearner(core.id())) return v1::GroupStatus::LEARNER;
  return core.role() == raft::Role::kFollower ? v1::GroupStatus::FOLLOWER
                                              : v1::GroupStatus::CANDIDATE;
}

inline void FillCopies(const node::Node& node, google::protobuf::RepeatedPtrField<v1::Copy>* out) {
  using Kind = raft::CopyProgress::Kind;
  for (const raft::CopyProgress& copy : node.DataCopies()) {
    v1::Copy* message = out->Add();
    message->set_kind(copy.kind == Kind::kSnapshot ? v1::Copy::SNAPSHOT
                      : copy.kind == Kind::kLog    ? v1::Copy::LOG
                                                   : v1::Copy::SHARD);
    message->set_group_id(copy.group.value());
    message->set_store_id(copy.to.value());
    message->set_shard_id(copy.shard.value());
    message->set_bytes(copy.bytes);
    message->set_total_bytes(copy.Total());
    message->set_bytes_per_second(copy.BytesPerSecond());
    message->set_remaining_s(copy.RemainingSeconds().value_or(0));
  }
}

}  // namespace kvd::service
