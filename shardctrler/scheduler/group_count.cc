#include "shardctrler/scheduler/group_count.h"

#include <algorithm>

#include "shardctrler/scheduler/etcd_group.h"

namespace kvd::shardctrler {

DataVolume VolumeOf(const State& state, const ClusterLoad* load) {
  constexpr uint64_t kLargeGroupBytes = 256 << 20;
  if (load == nullptr) return {};
  const Settings& settings = state.settings();
  uint64_t bytes = OrdinaryAmounts(state, *load).bytes;
  uint64_t limit = settings[Setting::kGroupMegabytesMax] << 20;
  uint64_t shards = state.shards().size();
  uint64_t unreported = shards - std::min<uint64_t>(shards, load->reported_shards());
  uint64_t possible = bytes + unreported * (settings[Setting::kShardMegabytesMax] << 20);
  // A group is of no use without a shard.
  return {std::min((bytes + limit - 1) / limit, shards),
          possible > kLargeGroupBytes * DataGroups(state)};
}

uint64_t DataGroups(const State& state) {
  return state.groups().size() - 1 - state.etcd_groups().size();
}

uint64_t DataGroupsWanted(const State& state, uint64_t cores, const DataVolume& volume) {
  const Settings& settings = state.settings();
  uint64_t by_cores = std::max<uint64_t>(cores / settings[Setting::kCoresPerGroup], 1);
  // A new group's shards are copied to all its replicas, and a moved replica only once. A cluster
  // that grows by up to a third therefore only moves replicas.
  if (volume.large_groups && !settings.IsSet(Setting::kCoresPerGroup)) by_cores -= by_cores / 4;
  return std::min(std::max(by_cores, volume.groups_min), settings[Setting::kGroupsMax]);
}

}  // namespace kvd::shardctrler
