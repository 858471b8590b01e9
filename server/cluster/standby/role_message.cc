#include "server/cluster/standby/role_message.h"

#include "absl/strings/str_split.h"
#include "server/cluster/standby/group_role.h"

namespace kvd::node {

v1::ClusterRole RoleMessageOf(const shard::ClusterRole& role) {
  v1::ClusterRole message;
  message.set_epoch(role.epoch);
  message.set_kind(role.mode == shard::ClusterRole::Mode::kPrimary ? v1::ClusterRole::PRIMARY
                   : role.follows                                  ? v1::ClusterRole::STANDBY
                   : role.successor                                ? v1::ClusterRole::REPLACED
                                                                   : v1::ClusterRole::READ_ONLY);
  if (!role.successor) return message;
  message.set_peer_cluster_id(role.successor.value());
  for (absl::string_view address : absl::StrSplit(role.successor_addresses, ','))
    message.add_peer_addresses(std::string(address));
  message.set_last_timestamp(role.replicated.value());
  return message;
}

v1::ClusterRole RoleMessageOf(const StandbyRecord& record) {
  v1::ClusterRole message = RoleMessageOf(RoleOf(record.role()));
  auto name_peer = [&message](const internal::v1::PrimaryAddress& peer) {
    message.set_peer_cluster_id(peer.cluster_id());
    *message.mutable_peer_addresses() = peer.addresses();
  };
  if (message.kind() == v1::ClusterRole::PRIMARY) {
    name_peer(record.former_primary().peer());
    message.set_succeeds(record.former_primary().replaces());
    message.set_forced(record.former_primary().forced());
    message.set_beside_peer(record.notified().seen_writable() && !record.notified().replaces());
  } else if (message.kind() == v1::ClusterRole::STANDBY) {
    name_peer(AllAddressesOf(record.source()));
  } else {
    message.set_forced(record.successor().forced());
  }
  for (const internal::v1::StandbyFollower& follower : record.followers()) {
    if (follower.expected_until() == 0) message.add_standby_ids(follower.cluster_id());
  }
  return message;
}

}  // namespace kvd::node
