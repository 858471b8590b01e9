// What an operator may set for the whole cluster: numbers with a name, a default and a range.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "proto/foundation/base/limits.h"
#include "proto/types/cluster_identity.h"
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
  kHistoryRetentionSeconds,
  kUndoWindowSeconds,
  kGroupMegabytesMax,
  kRequireEncryption,
  kRequireDeleteRange,
  kTokenLifetimeSeconds,
};

inline constexpr std::string_view kClientAheadSetting = "client-ahead-max-ms";

inline constexpr std::array<SettingInfo<Setting>, 25> kSettings = {{
    {Setting::kReplicas, "replicas", 3, 1, 7,
     "number of voters in each data group, if there are enough stores"},
    {Setting::kCoresPerGroup, "cores-per-group", 4, 1, 4096,
     "CPU cores in the cluster per data group; there is always at least one group"},
    {Setting::kGroupsMax, "groups-max", 10'000, 1, 100'000,
     "maximum number of data groups, regardless of the cores and the amount of data"},
    {Setting::kStoreDownSeconds, "store-down-s", 300, 10, 86'400,
     "seconds without a heartbeat after which a store's replicas are replaced"},
    {Setting::kMovesAtOnce, "moves-at-once", 4, 1, 1'000,
     "maximum number of concurrent shard moves"},
    {Setting::kReplicaChangesAtOnce, "replica-changes-at-once", 2, 1, 1'000,
     "maximum number of groups that change their replicas concurrently; until it is set, one for "
     "every two stores if that is more"},
    {Setting::kShardMegabytesMax, "shard-size-max-mb", 64, 1, 65'536,
     "size in MiB above which a shard is split; lower while several groups hold little data"},
    {Setting::kShardLoadMax, "shard-load-max", 4'000, 10, 10'000'000,
     "operations per second above which a shard is split, if there are several groups"},
    {Setting::kShardDwellSeconds, "shard-dwell-s", 30, 0, 86'400,
     "cooldown in seconds before a moved shard is moved again for balancing or a merge"},
    {Setting::kMigrationRate, "migration-rate-mb", 32, 1, 100'000,
     "maximum MiB per second at which a store receives moving shards"},
    {Setting::kAutoSplit, "auto-split", 1, 0, 1, "1: split large and busy shards automatically"},
    {Setting::kAutoMerge, "auto-merge", 1, 0, 1, "1: merge small adjacent shards automatically"},
    {Setting::kAutoBalance, "auto-balance", 1, 0, 1,
     "1: move shards, replicas and leaders to balance the load"},
    {Setting::kClientAheadMillis, kClientAheadSetting, 500, 500, 3'600'000,
     "milliseconds that a client's timestamp may be ahead of the cluster's clock"},
    {Setting::kEtcdKeyspace, kEtcdKeyspaceSetting, 0, 0, 1,
     "1: etcd's keyspace has a dedicated group; kvd --etcd-listen sets it permanently"},
    {Setting::kEtcdGroup, kEtcdGroupSetting, 0, 0, UINT32_MAX,
     "the group of etcd's keyspace, once it is ready; the controller sets it"},
    {Setting::kBackgroundStallSeconds, "background-stall-s", 600, 5, 31'536'000,
     "seconds without progress after which health reports a backup or a continuous job"},
    {Setting::kBackupAgeSecondsMax, "backup-age-max-s", 0, 0, 31'536'000,
     "age in seconds at which health reports the last good backup as too old (0: never)"},
    {Setting::kPinAgeSecondsMax, "pin-age-max-s", 172'800, 1, 31'536'000,
     "age in seconds at which health reports a pin that keeps history beyond the retention"},
    {Setting::kHistoryRetentionSeconds, "history-retention-s", 0, 0, 31'536'000,
     "seconds for which old versions of keys are kept (0: each store's --retention-s)"},
    {Setting::kUndoWindowSeconds, "undo-window-s", 3'600, 0, 31'536'000,
     "seconds for which the history before a bulk change is kept, unless disk space is low"},
    {Setting::kGroupMegabytesMax, "group-size-max-mb", 16'384, 1, 16'777'216,
     "mean size in MiB of the data groups above which another group is created"},
    {Setting::kRequireEncryption, "require-encryption", 0, 0, 1,
     "1: a store without an encryption key cannot join the cluster"},
    {Setting::kRequireDeleteRange, "require-delete-range", 0, 0, 1,
     "1: refuse a request that would delete all keys because it has no range (recommended)"},
    {Setting::kTokenLifetimeSeconds, "token-lifetime-s", kTokenSecondsDefault, 5, 86'400,
     "seconds for which the token of a login with a password is valid"},
}};

// The cluster version, from 8 on, below which programs refuse the setting as unknown; otherwise 0.
constexpr uint32_t VersionNeededBy(std::string_view name) {
  for (const SettingInfo<Setting>& info : kSettings) {
    if (info.name != name || info.setting <= Setting::kEtcdGroup) continue;
    if (info.setting >= Setting::kTokenLifetimeSeconds) return kLeaseOwnerTokenClusterVersion;
    if (info.setting >= Setting::kRequireDeleteRange) return kDeleteAllGuardClusterVersion;
    if (info.setting >= Setting::kGroupMegabytesMax) return kGroupSizeClusterVersion;
    return info.setting >= Setting::kUndoWindowSeconds ? kBulkClusterVersion
                                                       : kBackgroundRecordClusterVersion;
  }
  return 0;
}

using Settings = kvd::Settings<kSettings>;

}  // namespace kvd::shardctrler
