// Commands of etcd's keyspace, and the revisions that kvd's own writes get there.
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/apply/executor.h"
#include "server/group/etcd/command_runner.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/range_listing.h"

namespace kvd::shard {

// The controller keeps other shards out of the group that it has chosen.
bool Executor::MayOpenEtcd(const internal::v1::EtcdCommand& command) const {
  if (command.has_open() && GroupId(command.open()) != group_) return false;
  KeyRange range = EtcdRangeOf(command.keyspace());
  const ShardDescriptor* shard = meta_->shards.Serving(range.start);
  return meta_->shards.shards().size() == 1 && shard != nullptr && shard->range == range &&
         !shard->operation && meta_->outputs.records().empty() &&
         meta_->transactions.parts().empty();
}

absl::StatusOr<CommandResult> Executor::Etcd(const Command& command, Timestamp timestamp) {
  CommandResult result;
  const internal::v1::EtcdCommand& asked = *command.etcd;
  if ((asked.has_open() || asked.has_configure()) && !meta_->etcd.open() && !MayOpenEtcd(asked)) {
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
  std::vector<Replaced> replaced;
  absl::Status read = ReadReplaced(timestamp, *planned, &replaced);
  if (read.ok() && !Attempt::HasMissed()) AddRevision(timestamp, replaced, planned);
  return read;
}

absl::Status Executor::ReadReplaced(Timestamp timestamp, const std::vector<Planned>& planned,
                                    std::vector<Replaced>* replaced) const {
  if (!meta_->etcd.open()) return absl::OkStatus();
  for (const Planned& p : planned) {
    auto found = Get(p.key, timestamp);
    if (!found.ok()) return found.status();
    Replaced& old = replaced->emplace_back();
    if (!found->has_value()) continue;
    old = {etcd::Stamp::Decode((*found)->version.stamp),
           etcd::ChargedBytes(p.key, (*found)->version.value)};
  }
  return absl::OkStatus();
}

void Executor::AddRevision(Timestamp timestamp, const std::vector<Replaced>& replaced,
                           std::vector<Planned>* planned) {
  if (!meta_->etcd.open()) return;
  etcd::NextRevision revision(group_, &meta_->etcd, timestamp, batch_);
  for (size_t i = 0; i < planned->size(); ++i) {
    Planned& p = (*planned)[i];
    const etcd::Stamp& before = replaced[i].stamp;
    etcd::Stamp stamp{revision.number()};
    if (p.kind == storage::VersionKind::kValue)
      stamp = before.Put(revision.number(), p.amends ? before.lease : 0);
    p.stamp = stamp.Encode();
    etcd::Relink(group_, p.key, before.lease, stamp.lease, *batch_);
    storage::Version version{.kind = p.kind, .stamp = p.stamp};
    version.value = p.given != nullptr ? *p.given : std::as_const(p.value);
    version.expiry = p.expiry;
    revision.Add(p.key, version, replaced[i].bytes);
  }
}

}  // namespace kvd::shard
