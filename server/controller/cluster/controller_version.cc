// How the controller's leader raises the cluster's version: proto/types/cluster_identity.h. First
// it announces the version that all stores serve; each store marks its data directory with it, so
// that older programs refuse the directory; once all have, the version is in force.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/transport/wire/who.h"
#include "server/controller/cluster/controller_role.h"

namespace kvd::node {

namespace wire = internal::v1;

// The version in force while a store was not heard of: it may run an older program.
uint32_t ControllerRole::VersionServed() const {
  uint32_t served = kProgramClusterVersion;
  for (const auto& [id, store] : state().stores()) {
    if (store.state == shardctrler::StoreState::kGone) continue;
    auto heard = heard_.find(id);
    if (heard == heard_.end()) return state().identity().version;
    served = std::min(served, heard->second.serves);
  }
  return std::max(served, state().identity().version);
}

// Stores that have marked their directories count on a rise: from the first one on no older program
// is let in.
absl::Status ControllerRole::CheckVersion(uint32_t served) const {
  uint32_t needed = state().identity().version;
  for (const auto& [id, heard] : heard_) needed = std::max(needed, heard.marked);
  if (served >= needed) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("this cluster has version ", needed,
                                                    ", and the joining kvd supports version ",
                                                    served, " at most: start a newer kvd"));
}

void ControllerRole::RaiseVersion() {
  uint32_t version = VersionServed();
  if (raising_ || version <= state().identity().version) return;
  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kRaiseVersion;
  command.identity.version = version;
  command.identity.birth = birth_ != 0 ? birth_ : loop_->random().Next() | 1;
  for (const auto& [id, store] : state().stores()) {
    if (store.state == shardctrler::StoreState::kGone) continue;
    auto heard = heard_.find(id);
    if (heard == heard_.end() || heard->second.marked < version) return;
    command.stores.push_back(id);
  }
  raising_ = true;
  Propose(command, lifetime_.Bind([this](const auto&) { raising_ = false; }));
}

ClusterIdentity ControllerRole::identity() const {
  ClusterIdentity identity = state().identity();
  if (identity.birth == 0) identity.birth = birth_;
  return identity;
}

void ControllerRole::TellIdentity(wire::ReportResponse* out) const {
  out->set_announced_version(VersionServed());
  ToWire(identity(), out->mutable_who());
}

}  // namespace kvd::node
