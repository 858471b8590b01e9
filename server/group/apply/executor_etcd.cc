// Commands of etcd's keyspace, and the revisions that kvd's own writes get there.
#include "proto/types/etcd_keyspace.h"
#include "raft/runtime/attempt.h"
#include "server/group/apply/executor.h"
#include "server/group/etcd/command_runner.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/range_listing.h"

namespace kvd::shard {

// The controller keeps other shards out of the group that it has chosen.
bool Executor::MayOpenEtcd(GroupId chosen) const {
  const ShardDescriptor* shard = meta_->shards.Serving(kEtcdPrefix);
  return chosen == group_ && meta_->shards.shards().size() == 1 && shard != nullptr &&
         shard->range == EtcdRange() && !shard->operation && meta_->outputs.records().empty() &&
         meta_->transactions.parts().empty();
}

absl::StatusOr<CommandResult> Executor::Etcd(const Command& command, Timestamp timestamp) {
  CommandResult result;
  const internal::v1::EtcdCommand& asked = *command.etcd;
  if (asked.has_open() && !meta_->etcd.open() && !MayOpenEtcd(GroupId(asked.open()))) {
    result.status = etcd::NotOpen();
    return result;
  }
  etcd::KeyspaceReader reader(view_, group_, &meta_->etcd, rows_, timestamp);
  auto changes = [this](const KeyRange& range, Timestamp since, ChangedKey changed) {
    return ForEachChanged(range, since, changed);
  };
  auto scan = [&](const etcd::RangeAt& wanted, etcd::RowVisitor visit) {
    return etcd::ScanListed(asked, reader, changes, wanted, visit);
  };
  etcd::CommandRunner runner(&asked, &reader, scan);
  result.status = runner.Plan();
  // What was read does not count, and the command is executed again.
  if (Attempt::HasMissed() || etcd::IsRefusal(result.status)) return result;
  if (!result.status.ok()) return result.status;
  for (const etcd::Change& change : runner.changes()) {
    if (!meta_->transactions.IsLocked(change.key)) continue;
    result.status = LockedError(change.key);
    return result;
  }
  bool all_events = runner.Commit(&meta_->etcd, batch_, [&](const auto& key, const auto& version) {
    PutVersion(key, timestamp, version);
  });
  if (!all_events) recent_->changes().Skip(timestamp);
  result.answer = runner.answer().SerializeAsString();
  return result;
}

absl::Status Executor::Number(Timestamp timestamp, std::vector<Planned>* planned) {
  if (!meta_->etcd.open()) return absl::OkStatus();
  std::vector<etcd::Stamp> before;
  for (const Planned& p : *planned) {
    auto found = Get(p.key, timestamp);
    if (!found.ok()) return found.status();
    before.push_back(*found ? etcd::Stamp::Decode((*found)->version.stamp) : etcd::Stamp());
  }
  if (Attempt::HasMissed()) return absl::OkStatus();
  etcd::NextRevision revision(group_, &meta_->etcd, timestamp, batch_);
  for (size_t i = 0; i < planned->size(); ++i) {
    Planned& p = (*planned)[i];
    etcd::Stamp stamp{revision.number()};
    if (p.kind == storage::VersionKind::kValue)
      stamp = before[i].Put(revision.number(), p.amends ? before[i].lease : 0);
    p.stamp = stamp.Encode();
    etcd::Relink(group_, p.key, before[i].lease, stamp.lease, *batch_);
    revision.Add(p.key);
  }
  return absl::OkStatus();
}

}  // namespace kvd::shard
