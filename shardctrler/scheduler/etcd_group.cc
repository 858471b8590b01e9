#include "shardctrler/scheduler/etcd_group.h"

#include <iterator>

#include "shardctrler/scheduler/standing.h"

namespace kvd::shardctrler {
namespace {

constexpr char kEtcdReason[] = "etcd's keyspace gets a group of its own";

std::optional<Operation> OnShard(const Shard& shard, Operation operation) {
  if (shard.operation) return std::nullopt;
  operation.reason = kEtcdReason;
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
    if (!empty) continue;
    if (!standing.TakesShards(id)) return std::nullopt;
    return OnShard(shard, {.kind = OperationKind::kMove, .to = id});
  }
  Operation create{.kind = OperationKind::kCreateGroup, .reason = kEtcdReason};
  for (StoreId store : StoresForGroup(state, view)) create.added.push_back({ReplicaId(), store});
  if (create.added.empty()) return std::nullopt;
  return create;
}

}  // namespace

std::optional<Operation> NextForEtcdGroup(const State& state, const View& view) {
  const ShardMap& shards = state.shards();
  if (shards.empty()) return std::nullopt;
  for (const std::string& bound : {EtcdRange().start, EtcdRange().end}) {
    auto shard = shards.At(bound);
    if (shard->first != bound)
      return OnShard(shard->second, {.kind = OperationKind::kSplit, .key = bound});
  }
  auto first = shards.At(kEtcdPrefix);
  auto second = std::next(first);
  if (second->first == EtcdRange().end) return ToEmptyGroup(state, view, first->second);
  if (first->second.operation || second->second.operation) return std::nullopt;
  if (first->second.group != second->second.group)
    return OnShard(second->second, {.kind = OperationKind::kMove, .to = first->second.group});
  return OnShard(first->second, {.kind = OperationKind::kMerge, .other = second->second.id});
}

}  // namespace kvd::shardctrler
