// A group whose replicas are all lost for good: new ones serve its shards, without their data.
#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "shardctrler/state/machine.h"

namespace kvd::shardctrler {
namespace {

// Whether the operation reads or changes shards that the group has.
bool IsOnShardsOf(const Operation& o, GroupId group) {
  return IsOpen(o.phase) && o.kind <= OperationKind::kMerge && o.group == group;
}

absl::Status MayComeBack(GroupId group, StoreId store) {
  return absl::FailedPreconditionError(absl::StrCat(
      "group ", group.value(), " has a replica on store ", store.value(),
      ", which has not been removed from the cluster. Start that store if at all possible: then no "
      "data is lost. If it is permanently lost, first run kvctl store remove ",
      store.value(), " --lost"));
}

}  // namespace

bool Machine::IsRestarting(GroupId id) const {
  const Group* group = state_.FindGroup(id);
  const Operation* open = group == nullptr ? nullptr : state_.FindOperation(group->operation);
  return open != nullptr && open->kind == OperationKind::kRestartGroup;
}

absl::Status Machine::CheckNotRestarting(GroupId id) const {
  if (!IsRestarting(id)) return absl::OkStatus();
  return ConflictError("", absl::StrCat("operation ", state_.FindGroup(id)->operation.value(),
                                        " (restart-group) is in progress on group ", id.value()));
}

// A restart may be begun anew if its new replicas are lost too: one of them while they hold nothing
// yet, all of them once they may have taken in data.
absl::Status Machine::OpenRestartGroup(Operation* o, Ids* ids) const {
  if (state_.identity().version < kRestartGroupClusterVersion) {
    return absl::FailedPreconditionError(
        "restart-group: the cluster has version 1, and this operation needs version 2, which the "
        "cluster gets once all its stores run the new release");
  }
  const Group* group = state_.FindGroup(o->group);
  if (group == nullptr)
    return absl::NotFoundError(absl::StrCat("there is no group ", o->group.value()));
  if (o->group == kControllerGroup) {
    return absl::InvalidArgumentError(
        "group 1 is the controller group: it can only be recovered from a surviving replica, see "
        "kvctl recover --plan");
  }
  if (group->state != GroupState::kServing) {
    return absl::FailedPreconditionError(
        absl::StrCat("group ", o->group.value(), " is ", ToAbsl(ToString(group->state))));
  }
  auto is_gone = [this](const Replica& r) {
    return state_.FindStore(r.store)->state == StoreState::kGone;
  };
  const Operation* open = state_.FindOperation(group->operation);
  bool again = open != nullptr && open->kind == OperationKind::kRestartGroup;
  if (again) {
    const std::vector<Replica>& added = open->added;
    bool lost = open->phase == Phase::kRunning ? std::any_of(added.begin(), added.end(), is_gone)
                                               : std::all_of(added.begin(), added.end(), is_gone);
    if (!lost) return CheckNotRestarting(o->group);
  }
  o->removed.clear();
  for (const Replica& r : group->replicas) {
    if (!again && !is_gone(r)) return MayComeBack(o->group, r.store);
    o->removed.push_back(r.id);
  }
  if (o->added.empty()) return LimitError("stores", 1, 0, "stores");
  return Place(&o->added, nullptr, ids);
}

// A move to the group goes on once that is there again: its source has the data still. One away
// from it may have copied everything: the target tells, so it is not over yet.
void Machine::EndOperationsOf(GroupId group, const Context& context) {
  std::vector<std::pair<OperationId, Operation>> ending;
  for (const auto& [id, o] : state_.operations()) {
    bool on_replicas = IsOpen(o.phase) && o.kind > OperationKind::kMerge && o.group == group;
    bool on_shards = IsOnShardsOf(o, group) && o.phase < Phase::kPublished;
    if (!on_replicas && !on_shards) continue;
    auto& [ended, changed] = ending.emplace_back(id, o);
    changed.phase = on_replicas ? Phase::kCancelled : Phase::kCancelling;
    changed.changed = context.position.timestamp;
  }
  for (const auto& [id, o] : ending) state_.Put(id, o, context.records);
}

absl::Status Machine::CheckRestarted(GroupId group) const {
  for (const auto& [id, o] : state_.operations()) {
    if (!IsOnShardsOf(o, group)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("operation ", id.value(), " (", ToAbsl(ToString(o.kind)), ") on shard ",
                     o.shard.value(), " of group ", group.value(), " must finish first"));
  }
  return absl::OkStatus();
}

// Whoever knows an earlier epoch of a shard is told that the shard is another one now.
void Machine::EnterRestartGroup(const Operation& o, const Context& context) {
  if (o.phase != Phase::kDone) return;
  std::vector<std::pair<std::string, Shard>> shards;
  for (ShardId id : state_.shards().Of(o.group)) {
    auto shard = state_.shards().Find(id);
    shards.emplace_back(shard->first, shard->second);
  }
  for (auto& [start, shard] : shards) {
    ++shard.epoch;
    state_.PutShard(start, shard, context.records);
  }
  state_.PutConfig(context.position.timestamp, context.records);
  NoteRecovery(context);
}

}  // namespace kvd::shardctrler
