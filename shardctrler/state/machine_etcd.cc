// etcd keyspaces. The revisions of each count the entries of one log, so its one shard never
// splits, merges or moves.
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "shardctrler/state/machine.h"

namespace kvd::shardctrler {

namespace {

// The group that has the keyspace's range as its only shard; 0: none.
GroupId DedicatedGroupOf(const State& state, const std::string& keyspace) {
  const ShardMap& shards = state.shards();
  KeyRange range = EtcdRangeOf(keyspace);
  auto shard = shards.At(range.start);
  GroupId group = shard->second.group;
  bool dedicated = shards.RangeOf(shard) == range && !shard->second.operation &&
                   shards.Of(group).size() == 1 && !state.AwaitsShard(group) &&
                   !state.etcd_groups().contains(group);
  return dedicated ? group : GroupId();
}

absl::Status CheckKeyspaceChange(const State& state, const KeyspaceChange& change) {
  const KeyspaceSpec& spec = change.spec;
  const KeyspaceRecord* known = state.FindKeyspace(spec.name);
  bool exists = known != nullptr && !known->spec.deleted;
  if (change.action == KeyspaceChange::Action::kRelease) {
    if (known != nullptr && !exists && known->spec.version == spec.version) return absl::OkStatus();
    return absl::FailedPreconditionError("keyspace " + spec.name + " has changed");
  }
  if (change.action == KeyspaceChange::Action::kCreate) {
    if (exists) return absl::AlreadyExistsError("keyspace " + spec.name + " already exists");
    if (known != nullptr && known->released)
      return ConflictError(
          "", "the group of the deleted keyspace " + spec.name + " is retiring: try again");
    if (known == nullptr && state.keyspaces().size() >= kKeyspacesMax)
      return LimitError("keyspaces", kKeyspacesMax, kKeyspacesMax + 1, "keyspaces");
  } else if (!exists) {
    return absl::NotFoundError("there is no keyspace " + spec.name);
  }
  for (const auto& [name, other] : state.keyspaces()) {
    bool same = other.spec.port == spec.port && other.spec.port_offset == spec.port_offset;
    if (same && spec.port + spec.port_offset != 0 && name != spec.name && !other.spec.deleted)
      return absl::InvalidArgumentError("the port is used by keyspace " + name);
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Machine::CheckEtcdSetting(const Command& command) const {
  if (command.name == kEtcdGroupSetting)
    return absl::InvalidArgumentError(
        "setting etcd-group is managed by the controller: set etcd-keyspace instead");
  if (command.name != kEtcdKeyspaceSetting) return absl::OkStatus();
  absl::Status supported =
      CheckClusterVersion("etcd's keyspace needs", kEtcdClusterVersion, state_.identity().version);
  if (!supported.ok()) return supported;
  if (command.value != 0 || !state_.etcd_group()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("setting etcd-keyspace must remain 1: group ",
                                                    state_.etcd_group().value(),
                                                    " holds the keyspace"));
}

absl::Status Machine::CheckOrdinary(GroupId group) const {
  if (!state_.etcd_groups().contains(group)) return absl::OkStatus();
  for (const auto& [name, keyspace] : state_.keyspaces()) {
    if (keyspace.group == group && keyspace.released) return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("group ", group.value(),
                   " is dedicated to etcd's keyspace: its shard never splits, merges or moves"));
}

absl::Status Machine::ChangeKeyspace(const KeyspaceChange& change, const Context& context) {
  using Action = KeyspaceChange::Action;
  if (absl::Status valid = CheckKeyspaceChange(state_, change); !valid.ok()) return valid;
  const KeyspaceRecord* known = state_.FindKeyspace(change.spec.name);
  // A new keyspace takes over the group of a deleted one with the same name, and so the same range.
  KeyspaceRecord record = known != nullptr ? *known : KeyspaceRecord();
  KeyspaceSpec& spec = record.spec;
  uint64_t now = context.position.timestamp.value();
  if (change.action == Action::kCreate) spec = {.name = change.spec.name, .id = now};
  if (change.action == Action::kDelete) spec.deleted = true;
  if (change.sets_quota) spec.quota_bytes = change.spec.quota_bytes;
  if (change.sets_compaction) spec.compaction = change.spec.compaction;
  if (change.sets_port) {
    spec.port = change.spec.port;
    spec.port_offset = change.spec.port_offset;
  }
  record.released = change.action == Action::kRelease;
  if (!record.released) spec.version = now;
  state_.Put(record, context.records);
  return absl::OkStatus();
}

void Machine::FollowEtcdGroups(const Context& context) {
  if (state_.lacks_etcd_group()) {
    if (GroupId group = DedicatedGroupOf(state_, kDefaultKeyspace))
      state_.PutSetting(kEtcdGroupSetting, group.value(), context.records);
  }
  std::vector<KeyspaceRecord> without_group;
  for (const auto& [name, record] : state_.keyspaces()) {
    if (state_.FindGroup(record.group) == nullptr) without_group.push_back(record);
  }
  for (KeyspaceRecord& record : without_group) {
    if (record.spec.deleted) {
      state_.EraseKeyspace(record.spec.name, context.records);
      continue;
    }
    record.group = DedicatedGroupOf(state_, record.spec.name);
    record.spec.version = context.position.timestamp.value();
    if (record.group) state_.Put(record, context.records);
  }
}

}  // namespace kvd::shardctrler
