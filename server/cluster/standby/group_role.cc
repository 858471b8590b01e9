#include "server/cluster/standby/group_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"

namespace kvd::node {
namespace {

internal::v1::AssignedRole AssignedRoleOf(const shard::GroupMeta& meta) {
  const shard::ClusterRole& role = meta.standby.role;
  internal::v1::AssignedRole assigned;
  internal::v1::GroupRole* message = assigned.mutable_role();
  message->set_epoch(role.epoch);
  message->set_mode(static_cast<internal::v1::GroupRole::Mode>(role.mode));
  message->set_replicated(role.replicated.value());
  message->set_floor(role.floor.value());
  message->set_hidden_after(role.hidden.after.value());
  message->set_hidden_upto(role.hidden.upto.value());
  message->set_purge(role.purge);
  message->set_follows(role.follows);
  message->set_promoted(role.promoted.value());
  message->set_successor(role.successor.value());
  message->set_successor_addresses(role.successor_addresses);
  assigned.set_fenced_at(meta.standby.fenced_at.value());
  assigned.set_quiet(std::min(meta.outputs.SettledUpto({}), meta.transactions.SettledUpto({})) ==
                     kTimestampMax);
  return assigned;
}

}  // namespace

shard::ClusterRole RoleOf(const internal::v1::GroupRole& message) {
  return {.epoch = message.epoch(),
          .mode = static_cast<shard::ClusterRole::Mode>(message.mode()),
          .replicated = Timestamp(message.replicated()),
          .floor = Timestamp(message.floor()),
          .hidden = {Timestamp(message.hidden_after()), Timestamp(message.hidden_upto())},
          .purge = message.purge(),
          .follows = message.follows(),
          .promoted = Timestamp(message.promoted()),
          .successor = ClusterId(message.successor()),
          .successor_addresses = message.successor_addresses()};
}

void AssignGroupRole(const internal::v1::AssignRole& request,
                     const std::function<absl::StatusOr<shard::DataGroup*>()>& find,
                     const std::function<void(absl::StatusOr<internal::v1::AssignedRole>)>& done) {
  absl::StatusOr<shard::DataGroup*> group = find();
  if (!group.ok()) return done(group.status());
  if (!(*group)->ready())
    return done(absl::UnavailableError("the group's leader is not ready yet"));
  const shard::ClusterRole role = RoleOf(request.role());
  const shard::GroupMeta& meta = (*group)->meta();
  if (!role.IsNewerThan(meta.standby.role)) return done(AssignedRoleOf(meta));
  // The entry would delay all later ones until the purge has ended.
  const bool purges = meta.standby.role.purge || meta.standby.role.hidden != meta.hidden;
  if (purges && (*group)->handlers().standby.AwaitsPurge(role)) {
    return done(BusyError(
        absl::StrCat("group ", request.group_id(), " is still deleting discarded versions"), 50));
  }
  shard::StandbyStep step{role, static_cast<shard::KeyspaceKind>(request.keyspace())};
  (*group)->Submit({.kind = shard::CommandKind::kStandby,
                    .timestamp = std::max({role.replicated, role.hidden.upto, role.promoted}) + 1,
                    .standby = std::move(step)},
                   [find, done](const auto& result) {
                     auto leading = result.ok() ? find() : result.status();
                     leading.ok() ? done(AssignedRoleOf((*leading)->meta()))
                                  : done(leading.status());
                   });
}

}  // namespace kvd::node
