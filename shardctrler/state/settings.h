// What an operator may set for the whole cluster: numbers with a name, a default and a range.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "proto/types/etcd_keyspace.h"
#include "proto/types/settings.h"

namespace kvd::shardctrler {

enum class Setting : uint8_t {
  kReplicas,
  kCoresPerGroup,
  kGroupsMax,
  kStoreDownSeconds,
  kMovesAtOnce,
  kReplicaChangesAtOnce,
  kShardMegabytesMax,
  kShardLoadMax,
  kShardDwellSeconds,
  kMigrationRate,
  kAutoSplit,
  kAutoMerge,
  kAutoBalance,
  kClientAheadMillis,
  kEtcdKeyspace,
  kEtcdGroup,
  kBackgroundStallSeconds,
  kBackupAgeSecondsMax,
  kPinAgeSecondsMax,
};

inline constexpr std::string_view kClientAheadSetting = "client-ahead-max-ms";

inline constexpr std::array<SettingInfo<Setting>, 19> kSettings = {{
    {Setting::kReplicas, "replicas", 3, 1, 7,
     "voters of each data group, once there are as many stores"},
    {Setting::kCoresPerGroup, "cores-per-group", 4, 1, 4096,
     "cores of all stores together for each data group; there is always one"},
    {Setting::kGroupsMax, "groups-max", 10'000, 1, 100'000,
     "data groups, however many cores there are"},
    {Setting::kStoreDownSeconds, "store-down-s", 300, 10, 86'400,
     "seconds of silence until a store's replicas are replaced elsewhere"},
    {Setting::kMovesAtOnce, "moves-at-once", 4, 1, 1'000, "shards that move at the same time"},
    {Setting::kReplicaChangesAtOnce, "replica-changes-at-once", 2, 1, 1'000,
     "groups that change their replicas at the same time"},
    {Setting::kShardMegabytesMax, "shard-size-max-mb", 64, 1, 65'536,
     "MiB above which a shard is split; while there is little data, several groups split sooner"},
    {Setting::kShardLoadMax, "shard-load-max", 4'000, 10, 10'000'000,
     "operations a second above which a shard is split, if there are several groups"},
    {Setting::kShardDwellSeconds, "shard-dwell-s", 30, 0, 86'400,
     "seconds for which a shard that has moved is not moved on by balance or for a merge"},
    {Setting::kMigrationRate, "migration-rate-mb", 32, 1, 100'000,
     "MiB a second that a store takes in of shards that move to it"},
    {Setting::kAutoSplit, "auto-split", 1, 0, 1, "1: large and busy shards are split"},
    {Setting::kAutoMerge, "auto-merge", 1, 0, 1, "1: small neighbours are merged"},
    {Setting::kAutoBalance, "auto-balance", 1, 0, 1,
     "1: shards, replicas and leaders move so that all have as much to do"},
    {Setting::kClientAheadMillis, kClientAheadSetting, 500, 500, 3'600'000,
     "milliseconds that a client's timestamp may be ahead of the cluster's clock"},
    {Setting::kEtcdKeyspace, kEtcdKeyspaceSetting, 0, 0, 1,
     "1: etcd's keyspace has a group of its own; kvd --etcd-listen sets it, for good"},
    {Setting::kEtcdGroup, kEtcdGroupSetting, 0, 0, UINT32_MAX,
     "the group of etcd's keyspace, once it is ready; the controller sets it"},
    {Setting::kBackgroundStallSeconds, "background-stall-s", 600, 5, 31'536'000,
     "seconds without progress after which health reports a backup or a standing job"},
    {Setting::kBackupAgeSecondsMax, "backup-age-max-s", 0, 0, 31'536'000,
     "age in seconds at which health reports the last good backup as too old (0: never)"},
    {Setting::kPinAgeSecondsMax, "pin-age-max-s", 172'800, 1, 31'536'000,
     "age in seconds at which health reports a pin that keeps history beyond the retention"},
}};

// Whether programs before cluster version 8 refuse the setting as unknown.
constexpr bool NeedsVersion8(std::string_view name) {
  for (const SettingInfo<Setting>& info : kSettings) {
    if (info.name == name) return info.setting > Setting::kEtcdGroup;
  }
  return false;
}

using Settings = kvd::Settings<kSettings>;

}  // namespace kvd::shardctrler
