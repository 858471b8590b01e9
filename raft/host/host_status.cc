// The queries of Host. None of them changes any state.
#include <algorithm>

#include "raft/host/host.h"
#include "raft/host/replica.h"

namespace kvd::raft {

const Core& Host::core(GroupId id) const { return replicas_.Get(id).core(); }

std::vector<GroupId> Host::groups() const {
  std::vector<GroupId> ids;
  for (const auto& [id, replica] : replicas_.all) ids.push_back(id);
  return ids;
}

StoreId Host::LeaderStore(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? StoreId() : replica->state().LeaderStore();
}

bool Host::HasRoom(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  return replica != nullptr && context_.stores.HasRoom(replica->core());
}

ReplicaId Host::CaughtUpVoterWithRoom(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? ReplicaId() : context_.stores.CaughtUpVoterWithRoom(replica->core());
}

uint64_t Host::MedianWallMillis(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  if (replica == nullptr) return loop_->WallMillis();
  return context_.stores.MedianWallMillis(replica->core().configuration());
}

bool Host::MayBeReplayed(GroupId id, Index index) const {
  Replica* replica = replicas_.Find(id);
  return replica != nullptr && replica->MayBeReplayed(index);
}

size_t Host::pending_proposals(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? 0 : replica->applier().pending_proposals();
}

bool Host::MayHaveState(GroupId id, ReplicaId peer) const {
  return replicas_.Get(id).permits().MayHaveState(peer);
}

StoreId Host::Straggler(GroupId id) const { return replicas_.Get(id).catch_up().Straggler(); }

bool Host::IsCaughtUp(GroupId id) const { return replicas_.Get(id).catch_up().IsCaughtUp(); }

bool Host::IsDegraded(GroupId id) const { return replicas_.Get(id).catch_up().IsDegraded(); }

uint64_t Host::WriteLimitOf(GroupId id) const { return replicas_.Get(id).catch_up().write_limit(); }

uint64_t Host::RetainedBytes(GroupId id) const { return replicas_.Get(id).state().RetainedBytes(); }

std::vector<CopyProgress> Host::Copies() const {
  std::vector<CopyProgress> copies;
  for (const auto& [id, replica] : replicas_.all) replica->catch_up().AddCopies(&copies);
  return copies;
}

void Host::AddCopyDemand(CopyDemand* demand) const {
  for (const auto& [id, replica] : replicas_.all) {
    replica->catch_up().AddCopyDemand(demand);
    demand->catching_up |= replica->incoming().in_progress();
  }
}

uint64_t Host::UnappliedBytes() const {
  uint64_t bytes = context_.turn_bytes;
  for (const auto& [id, replica] : replicas_.all) {
    const Core& core = replica->core();
    if (core.applied_index() >= core.log().last_index()) continue;
    bytes += replica->state().log_size.BytesBehind(core.applied_index());
  }
  return bytes;
}

// For each group that retains entries: together they get a quarter of the spare space.
uint64_t Host::RetentionShare() const {
  if (context_.stores.disk() != DiskState::kOk) return kRetentionShareMin;
  uint64_t bytes = pressure().spare_bytes, groups = 0;
  for (const auto& [id, replica] : replicas_.all) {
    uint64_t retained = replica->state().RetainedBytes();
    bytes += retained;
    groups += retained > kRetentionShareMin / 2 ? 1 : 0;
  }
  return std::max(kRetentionShareMin, bytes / 4 / std::max<uint64_t>(groups, 1));
}

std::map<StoreId, Duration> Host::RoundTrips() const {
  std::map<StoreId, Duration> out;
  for (const auto& [id, replica] : replicas_.all) {
    if (!replica->core().IsLeader()) continue;
    for (const auto& [peer, progress] : replica->core().progress()) {
      StoreId store = replica->core().configuration().StoreOf(peer);
      if (!store || progress.round_trip == Duration::zero()) continue;
      auto [it, is_new] = out.try_emplace(store, progress.round_trip);
      if (!is_new) it->second = std::min(it->second, progress.round_trip);
    }
  }
  return out;
}

}  // namespace kvd::raft
