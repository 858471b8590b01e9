// The group of etcd's keyspace. Its revisions count the entries of one log, so its one shard never
// splits, merges or moves.
#include "absl/strings/str_cat.h"
#include "shardctrler/state/machine.h"

namespace kvd::shardctrler {

absl::Status Machine::CheckEtcdSetting(const Command& command) const {
  if (command.name == kEtcdGroupSetting)
    return absl::InvalidArgumentError(
        "setting etcd-group is managed by the controller: set etcd-keyspace instead");
  if (command.name != kEtcdKeyspaceSetting) return absl::OkStatus();
  if (state_.identity().version < kEtcdClusterVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "etcd's keyspace needs cluster version ", kEtcdClusterVersion,
        ", and the cluster has version ", state_.identity().version, ": upgrade all stores"));
  }
  if (command.value != 0 || !state_.etcd_group()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("setting etcd-keyspace must remain 1: group ",
                                                    state_.etcd_group().value(),
                                                    " holds the keyspace"));
}

absl::Status Machine::CheckOrdinary(GroupId group) const {
  if (group != state_.etcd_group()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("group ", group.value(),
                   " is dedicated to etcd's keyspace: its shard never splits, merges or moves"));
}

void Machine::ChooseEtcdGroup(const Context& context) {
  if (!state_.lacks_etcd_group()) return;
  const ShardMap& shards = state_.shards();
  auto shard = shards.At(kEtcdPrefix);
  GroupId group = shard->second.group;
  if (shards.RangeOf(shard) == EtcdRange() && !shard->second.operation &&
      shards.Of(group).size() == 1 && !state_.AwaitsShard(group))
    state_.PutSetting(kEtcdGroupSetting, group.value(), context.records);
}

}  // namespace kvd::shardctrler
