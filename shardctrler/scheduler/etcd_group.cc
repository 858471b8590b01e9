#include "shardctrler/scheduler/etcd_group.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/placement.h"
#include "shardctrler/scheduler/standing.h"

namespace kvd::shardctrler {
namespace {

constexpr char kEtcdReason[] = "etcd's keyspace gets a group of its own";

size_t KeyspaceVoters(const State& state, const Placement& placement) {
  return VotersFor(state.settings()[Setting::kReplicas], placement.staying());
}

std::optional<Operation> OnShard(const Shard& shard, Operation operation) {
  if (shard.operation) return std::nullopt;
  if (operation.reason.empty()) operation.reason = kEtcdReason;
  operation.shard = shard.id;
  operation.epoch = shard.epoch;
  operation.group = shard.group;
  return operation;
}

std::optional<Operation> ToEmptyGroup(const State& state, const View& view, const Shard& shard) {
  // Shards that were on their way here make the group an ordinary one, or are cancelled.
  if (shard.operation || state.AwaitsShard(shard.group)) return std::nullopt;
  Standing standing(state, view);
  for (const auto& [id, group] : state.groups()) {
    if (group.state == GroupState::kCreating) return std::nullopt;
    bool empty = id != kControllerGroup && group.state == GroupState::kServing &&
                 state.shards().Of(id).empty() && !state.AwaitsShard(id);
    if (!empty || state.etcd_groups().contains(id)) continue;
    if (!standing.TakesShards(id)) return std::nullopt;
    return OnShard(shard, {.kind = OperationKind::kMove, .to = id});
  }
  Operation create{.kind = OperationKind::kCreateGroup, .reason = kEtcdReason};
  // A standby cannot copy anything until the group exists. With a majority of its replicas, the
  // group is as durable as the others while a store is down.
  Placement placement(state, view);
  const size_t replicas = std::min(KeyspaceVoters(state, placement), placement.usable().size());
  for (StoreId store : placement.PlaceGroup(replicas, state.groups().size()))
    create.added.push_back({ReplicaId(), store});
  if (create.added.empty()) return std::nullopt;
  return create;
}

}  // namespace

absl::Status CheckStoresForKeyspace(const State& state, const View& view) {
  Placement placement(state, view);
  size_t wanted = KeyspaceVoters(state, placement) / 2 + 1;
  if (placement.usable().size() >= wanted) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "a new keyspace needs ", wanted, " stores that are up and have free space, and there are ",
      placement.usable().size(), ": see kvctl health"));
}

std::optional<KeyRange> NextKeyspaceRange(const State& state, const View& view) {
  if (state.lacks_etcd_group()) return EtcdRangeOf(kDefaultKeyspace);
  const KeyspaceSpec* oldest = nullptr;
  for (const auto& [name, record] : state.keyspaces()) {
    if (!record.group && (oldest == nullptr || record.spec.id < oldest->id)) oldest = &record.spec;
  }
  if (oldest == nullptr || !CheckStoresForKeyspace(state, view).ok()) return std::nullopt;
  return EtcdRangeOf(oldest->name);
}

std::optional<Operation> NextForEtcdGroup(const State& state, const View& view,
                                          const KeyRange& range) {
  const ShardMap& shards = state.shards();
  if (shards.empty()) return std::nullopt;
  for (const std::string& bound : {range.start, range.end}) {
    auto shard = shards.At(bound);
    if (shard->first != bound)
      return OnShard(shard->second, {.kind = OperationKind::kSplit, .key = bound});
  }
  auto first = shards.At(range.start);
  auto second = std::next(first);
  if (second->first == range.end) return ToEmptyGroup(state, view, first->second);
  if (first->second.operation || second->second.operation) return std::nullopt;
  if (first->second.group != second->second.group)
    return OnShard(second->second, {.kind = OperationKind::kMove, .to = first->second.group});
  return OnShard(first->second, {.kind = OperationKind::kMerge, .other = second->second.id});
}

std::vector<Operation> RetireEtcdGroups(const State& state, const View& view) {
  const ShardMap& shards = state.shards();
  std::vector<Operation> operations;
  for (const auto& [name, record] : state.keyspaces()) {
    if (!record.released || state.FindGroup(record.group)->operation) continue;
    std::string reason = "etcd keyspace " + name + " was deleted";
    auto shard = shards.At(EtcdPrefixOf(name));
    if (shards.Of(record.group).empty()) {
      // The last step of the move still needs the group.
      if (shard->second.operation) continue;
      operations.push_back(
          {.kind = OperationKind::kRetireGroup, .reason = reason, .group = record.group});
      continue;
    }
    // Keyspaces are never adjacent, and the shard can then merge with its neighbour.
    GroupId to = std::prev(shard)->second.group;
    auto move = OnShard(shards.Find(*shards.Of(record.group).begin())->second,
                        {.kind = OperationKind::kMove, .reason = reason, .to = to});
    if (move && Standing(state, view).TakesShards(to)) operations.push_back(*std::move(move));
  }
  return operations;
}

Amounts OrdinaryAmounts(const State& state, const ClusterLoad& load) {
  Amounts amounts = load.total();
  for (GroupId id : state.etcd_groups()) {
    amounts.bytes -= load.Of(id).bytes;
    amounts.load -= load.Of(id).load;
  }
  return amounts;
}

}  // namespace kvd::shardctrler
