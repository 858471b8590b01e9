#include "server/group/handlers/standby_handler.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/storage_quota.h"
#include "server/group/etcd/lifecycle.h"
#include "server/group/etcd/stamp.h"
#include "server/group/replica/copied_rows.h"
#include "server/storage/mvcc/saved_version.h"

namespace kvd::shard {

bool StandbyHandler::AwaitsPurge(const ClusterRole& role) const {
  const GroupMeta& meta = replica_.meta;
  if (meta.hidden.empty() || role.hidden == meta.hidden || !role.IsNewerThan(meta.standby.role))
    return false;
  // A primary's versions can have timestamps in the interval. A group without shards misses the
  // role of a standby, and receives such versions after the next promotion.
  return !role.hidden.empty() || role.mode == ClusterRole::Mode::kStandby ||
         role.promoted != meta.standby.role.promoted;
}

bool StandbyHandler::Delays(const Command& command) {
  if (command.kind != CommandKind::kStandby || !AwaitsPurge(command.standby->role)) return false;
  replica_.awaiting_purge = replica_.meta.applied.index + 1;
  return true;
}

absl::StatusOr<CommandResult> StandbyHandler::Execute(const Command& command,
                                                      const EntryContext& entry) {
  const StandbyStep& step = *command.standby;
  GroupMeta& meta = replica_.meta;
  const bool newer = step.role.IsNewerThan(meta.standby.role);
  // A keyspace that opened later would number its revisions from 1, below those of its keys.
  if (step.keyspace == KeyspaceKind::kDefault && step.role.follows)
    etcd::OpenKeyspace(entry.timestamp, &meta.etcd);
  if (newer) Adopt(step.role, entry);
  CommandResult result;
  if (step.has_data()) result.status = CheckData(step, entry.timestamp);
  if (step.has_data() && result.status.ok()) WriteData(command, entry);
  meta.StoreStandby(entry.batch, replica_.group);
  if (newer && replica_.events.on_shards_changed) replica_.events.on_shards_changed();
  return result;
}

void StandbyHandler::Adopt(const ClusterRole& role, const EntryContext& entry) {
  GroupMeta& meta = replica_.meta;
  const ClusterRole before = std::exchange(meta.standby.role, role);
  if (role.mode == ClusterRole::Mode::kFencing && before.mode != role.mode)
    meta.standby.fenced_at = entry.timestamp;
  const bool hides = !role.hidden.empty() && role.hidden != before.hidden;
  if (hides) Hide(role.hidden, entry.batch);
  if (role.purge && (hides || !before.purge)) BeginPurge(entry.batch);
  if (role.floor > meta.floor) {
    meta.floor = role.floor;
    meta.StoreSafePoint(entry.batch, replica_.group);
  }
  if (role.epoch != before.epoch) replica_.ClearCaches();
  if (hides) {
    replica_.usage.SetServed({});
    replica_.UpdateMeteredRanges();
  }
  // Copied versions are neither in the list of changes nor in the table of writers.
  if (role.follows || before.follows) {
    replica_.recent.changes().Skip(entry.timestamp);
    replica_.writers.Restart(entry.timestamp);
  }
  if (meta.etcd.open()) UpdateKeyspace(before, entry);
}

void StandbyHandler::Hide(const TimeInterval& interval, storage::WriteBatch& batch) {
  constexpr size_t kDiscardedMax = 16;
  std::vector<TimeInterval>& discarded = replica_.meta.standby.discarded;
  KVD_CHECK(replica_.meta.hidden.empty() && !interval.empty());
  if (discarded.size() == kDiscardedMax) {
    discarded[1] = {std::min(discarded[0].after, discarded[1].after),
                    std::max(discarded[0].upto, discarded[1].upto)};
    discarded.erase(discarded.begin());
  }
  discarded.push_back(interval);
  replica_.engine->DropLayers(interval, batch);
  replica_.SetHidden(interval, batch);
}

void StandbyHandler::BeginPurge(storage::WriteBatch& batch) {
  const TimeInterval hidden = replica_.meta.standby.role.hidden;
  if (hidden.after) return;
  auto [begin, end] = storage::VersionBounds(replica_.group, KeyRange());
  replica_.engine->DeleteAndNote({begin, end}, batch);
  replica_.SetHidden({}, batch);
}

void StandbyHandler::UpdateKeyspace(const ClusterRole& before, const EntryContext& entry) {
  GroupMeta& meta = replica_.meta;
  const ClusterRole& role = meta.standby.role;
  if (role.promoted > before.promoted)
    etcd::PromoteKeyspace(replica_.group, role.promoted, entry.timestamp, &meta.etcd, &entry.batch);
  if (!role.follows) return;
  // Watchers must notice that the tail is gone.
  if (!role.hidden.empty() && role.hidden != before.hidden) ++meta.etcd.revision;
  etcd::FollowKeyspace(role.replicated > before.replicated ? meta.standby.pending_revision : 0,
                       role.replicated, &meta.etcd);
}

// A late step of an earlier round could bring back a value whose tombstone has been collected.
absl::Status StandbyHandler::CheckData(const StandbyStep& step, Timestamp now) const {
  const GroupMeta& meta = replica_.meta;
  const ClusterRole& role = meta.standby.role;
  if (!meta.standby.is_standby() || !meta.hidden.empty() || step.role.epoch != role.epoch ||
      step.role.replicated < meta.ReadTime())
    return absl::AbortedError("the round of replication has ended");
  if (step.keyspace == KeyspaceKind::kNamed && (!meta.etcd.spec.named() || meta.etcd.spec.deleted))
    return absl::UnavailableError("the etcd keyspace is still being created");
  absl::Status status = absl::InvalidArgumentError("copied rows are malformed");
  const bool fit = ForEachRow(step.rows, [&](const ShardRow& row) {
    if (meta.shards.Serving(row.key) != nullptr)
      return row.timestamp > role.replicated && row.timestamp < now &&
             (role.follows ? storage::DecodeVersion(row.version).has_value()
                           : storage::IsSaved(row.version));
    status = absl::UnavailableError(
        absl::StrCat("key ", Printable(row.key), " has left group ", replica_.group.value()));
    return false;
  });
  return fit ? absl::OkStatus() : status;
}

void StandbyHandler::WriteData(const Command& command, const EntryContext& entry) {
  GroupMeta& meta = replica_.meta;
  KVD_CHECK(meta.standby.is_standby() && meta.hidden.empty());
  int64_t revision = meta.standby.pending_revision;
  ForEachRow(command.standby->rows, [&](const ShardRow& row) {
    // A read at the replicated time must never change.
    KVD_CHECK(row.timestamp > meta.standby.role.replicated && row.timestamp < entry.timestamp);
    WriteCopiedRow(replica_, row, command.expiring_ms, entry.batch);
    const storage::Version version = *storage::DecodeVersion(row.version);
    if (meta.etcd.open() && version.kind != storage::VersionKind::kOutcome)
      revision =
          std::max({revision, meta.etcd.revision + 1, etcd::Stamp::Decode(version.stamp).mod});
    if (!replica_.leads) return true;
    replica_.load.NoteWrite(meta.shards.At(row.key)->id, row.key,
                            row.key.size() + row.version.size());
    if (!replica_.usage.empty())
      replica_.usage.NoteWrite(row.key, VersionBytes(row.key, version.value),
                               version.kind == storage::VersionKind::kTombstone);
    return true;
  });
  meta.standby.pending_revision = revision;
  replica_.recent.Skip(KeyRange(), entry.timestamp);
  if (meta.etcd.open())
    etcd::ReplaceBuckets(command.standby->leases, replica_.group, entry.timestamp, &meta.etcd,
                         &entry.batch);
}

}  // namespace kvd::shard
