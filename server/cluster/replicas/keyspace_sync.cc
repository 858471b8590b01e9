#include "server/cluster/replicas/keyspace_sync.h"

#include <utility>

#include "kvd/internal/v1/etcd.pb.h"
#include "proto/types/cluster_identity.h"

namespace kvd::node {

bool KeyspaceSync::Tick(MonotonicTime now, uint32_t cluster_version) {
  constexpr Duration kCreationTimeMax = std::chrono::seconds(3);
  bool creating = false;
  for (const auto& [name, keyspace] : routing_->keyspaces()) {
    if (keyspace.spec.version > newest_version_) {
      newest_version_ = keyspace.spec.version;
      changed_at_ = now;
      progress_->unreported = true;
    }
    creating = creating || !keyspace.group;
    if (LocalGroup* local = groups_->Find(keyspace.group))
      Configure(keyspace.spec, cluster_version, local->group.get());
  }
  return std::exchange(progress_->unreported, false) ||
         (creating && now < changed_at_ + kCreationTimeMax);
}

void KeyspaceSync::Configure(const KeyspaceSpec& spec, uint32_t cluster_version,
                             shard::DataGroup* group) {
  const etcd::Keyspace& keyspace = group->meta().etcd;
  if (keyspace.spec.version >= spec.version || !group->ready() || keyspace.purging()) return;
  if (!progress_->proposing.insert(group->group()).second) return;
  internal::v1::EtcdCommand command;
  command.set_keyspace(spec.name);
  Writer w(command.mutable_configure());
  spec.Encode(w);
  if (cluster_version >= kKeyspaceReuseClusterVersion) w.Byte(1);
  group->Submit(shard::EtcdHandler::Wrap(command),
                [progress = progress_, id = group->group()](const auto& result) {
                  progress->proposing.erase(id);
                  if (result.ok()) progress->unreported = true;
                });
}

void KeyspaceSync::Fill(internal::v1::KeyspacesReport* report) const {
  for (const auto& [id, local] : groups_->all()) {
    const shard::GroupMeta& meta = local.group->meta();
    if (!meta.etcd.open() || !local.group->ready()) continue;
    auto& led = (*report->mutable_led())[meta.etcd.spec.name];
    // The store can briefly also lead the group of an earlier keyspace of this name.
    if (led.version() > meta.etcd.spec.version) continue;
    led.set_version(meta.etcd.spec.version);
    led.set_revision(meta.etcd.revision);
    led.set_bytes(meta.etcd.index.bytes());
    led.set_expired(meta.etcd.HasExpired(meta.safe_point));
    led.set_purged_at(meta.etcd.purged_at.value());
  }
}

}  // namespace kvd::node
