#include "server/group/replica/replica_state.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"

namespace kvd::shard {

ReplicaState::ReplicaState(storage::Engine* engine_in, GroupId group_in,
                           const DataGroupOptions& options_in, const GroupEvents* events_in,
                           GroupMeta meta_in)
    : shared_engine(std::make_shared<storage::LayeredEngine>(engine_in, group_in)),
      group(group_in),
      options(options_in),
      events(*events_in),
      writers(options.clients_max),
      row_cache(options.row_cache_bytes, options.row_cache_row_bytes_max),
      recent(options.recent_writes_bytes_max, options.changes_bytes_max),
      load(group.value()),
      sweeper(engine_in, group, Timestamp()) {
  Reset(std::move(meta_in));
}

absl::Status ReplicaState::NotLeader() const {
  return NotLeaderError(group, host->LeaderStore(group), "");
}

void ReplicaState::RaiseSafePoint(Timestamp to, Timestamp now, storage::WriteBatch& batch) {
  if (to >= now) return;
  Timestamp discarded = std::min(to, meta.pin());
  if (to <= meta.floor && discarded <= meta.safe_point) return;
  KVD_FAULT_POINT(kSafePointRaised);
  meta.safe_point = std::max(meta.safe_point, discarded);
  meta.floor = std::max(meta.floor, to);
  meta.StoreSafePoint(batch, group);
}

void ReplicaState::SetHidden(const TimeInterval& interval, storage::WriteBatch& batch) {
  meta.hidden = interval;
  meta.StoreHidden(batch, group);
  engine->Hide(interval);
}

void ReplicaState::NoteExport(ShardId id) {
  const ShardDescriptor* shard = meta.shards.Find(id);
  bool leaves = shard != nullptr && shard->operation && shard->state != ShardState::kImporting;
  leaves ? recent.Watch(*shard, meta.clock) : recent.Forget(id);
}

void ReplicaState::NoteResized(const KeyRange& range) {
  const ShardTable::Map& shards = meta.shards.shards();
  auto it = shards.upper_bound(range.start);
  if (it != shards.begin()) --it;
  for (; it != shards.end() && (range.end.empty() || it->first < range.end); ++it) {
    if (it->second.range.Overlaps(range)) load.NoteResized(it->second.id);
  }
}

void ReplicaState::UpdateMeteredRanges() {
  bool meters = leads && !usage.accounts().empty();
  usage.SetServed(meters ? meta.shards.ServedParts({"", OwnKeysStart()}) : std::vector<KeyRange>());
}

void ReplicaState::ClearCaches() {
  row_cache.Clear();
  applied_times.Clear();
  no_expiries = false;
}

void ReplicaState::Reset(GroupMeta replacement) {
  meta = std::move(replacement);
  engine->Reset(std::exchange(meta.loaded_layers, {}));
  engine->Hide(meta.hidden);
  recent.Clear();
  usage.SetServed({});
  UpdateMeteredRanges();
  for (const auto& [start, shard] : meta.shards.shards()) NoteExport(shard.id);
  writers.Restart(meta.clock);
  recent.changes().Restart(meta.clock);
  recent.outcomes().Restart(meta.clock);
  sweeper = storage::Sweeper(&engine->base(), group, meta.clock);
}

void ReplicaState::Unread(const absl::Status& status) const {
  if (Attempt::HasMissed()) return;
  if (!absl::IsDataLoss(status)) return Fatal(status);
  (void)Report(status);
}

absl::Status ReplicaState::Unreadable(const absl::Status& status) const {
  if (!absl::IsDataLoss(status) || Attempt::HasMissed()) return status;
  if (!Report(status)) return status;
  return absl::UnavailableError(
      absl::StrCat("the state of this replica is corrupt and will be rebuilt from other replicas: ",
                   std::string(status.message())));
}

bool ReplicaState::Report(const absl::Status& damage) const {
  if (rebuilder == nullptr) return false;
  rebuilder->Report(damage);
  return rebuilder->Possible();
}

absl::Status ReplicaState::Halt(const absl::Status& status) {
  halted = true;
  // The cache holds versions that were not written.
  row_cache.Clear();
  if (!absl::IsDataLoss(status) || rebuilder == nullptr) {
    Fatal(status);
    return status;
  }
  rebuilder->Report(status, Duration::zero(), lifetime.Bind([this, status] { Fatal(status); }));
  return status;
}

void ReplicaState::Fatal(const absl::Status& status) const {
  if (events.on_fatal) return events.on_fatal(status);
  CheckFailed(__FILE__, __LINE__, "the state can be read and written", status.ToString());
}

}  // namespace kvd::shard
