#include "server/group/apply/expirer.h"

#include <algorithm>

#include "proto/collection/keys.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/key_range.h"
#include "server/group/etcd/stamp.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::shard {
namespace {

// Of one entry, whatever it says: no more than other entries take of the loop.
constexpr uint32_t kKeysMax = 1'000;
constexpr size_t kValueBytesReadMax = 4 << 20;

bool IsBlocked(const GroupMeta& meta, const ShardDescriptor& shard) {
  return shard.state != ShardState::kServing || meta.outputs.BlocksExpiry(shard.range) ||
         meta.outputs.HasExpiringRows(shard.range) || !meta.standby.writable();
}

std::string_view NameOf(std::string_view engine_key) {
  return engine_key.substr(storage::kSpacePrefixBytes);
}

storage::IterateOptions Bounds(GroupId group, std::string_view first, std::string_view end) {
  storage::IterateOptions options;
  options.lower = storage::MetaKey(group, first);
  options.upper = storage::MetaKey(group, end);
  options.fill_cache = false;
  return options;
}

storage::IterateOptions ParkedBounds(GroupId group) {
  std::string first = ParkedName(ShardId(), "");
  return Bounds(group, first, PrefixEnd(first.substr(0, 1)));
}

// Where parked keys of another shard than this one begin.
std::string BehindParked(GroupId group, ShardId shard) {
  return storage::MetaKey(group, ParkedName(shard + 1, ""));
}

// Where records begin that are not deleted yet.
std::string DueFrom(const GroupMeta& meta) {
  return meta.due_from.empty() ? DueName(0, "") : meta.due_from;
}

}  // namespace

bool Expirer::full() const { return looked_ >= limit_ || bytes_ >= kValueBytesReadMax; }

absl::StatusOr<CommandResult> Expirer::Run(const Command& command, Timestamp timestamp) {
  timestamp_ = timestamp;
  command_ = &command;
  limit_ = std::min(command.limit, kKeysMax);
  meta_->expiring.millis = std::max(meta_->expiring.millis, command.expiring_ms);
  meta_->expiring.wall_ms = command.wall_ms;
  meta_->expiring.marks = command.marks;
  absl::Status taken = TakeParked();
  if (taken.ok()) taken = TakeDue();
  if (taken.ok()) taken = TakeAwaited(command.awaited_keys);
  if (!taken.ok()) return taken;
  // What was read does not count, and the command is executed again.
  if (Attempt::HasMissed()) return std::move(result_);
  etcd::NextRevision revision(group_, &meta_->etcd, timestamp, batch_);
  std::string stamp = meta_->etcd.open() ? etcd::Stamp{revision.number()}.Encode() : "";
  for (const auto& [key, bytes] : due_) {
    Delete(key, stamp);
    if (meta_->etcd.open())
      revision.Add(key, {.kind = storage::VersionKind::kTombstone, .stamp = stamp}, bytes);
  }
  result_.deleted = due_.size();
  // The next entry would only list the same records.
  result_.more = result_.more && !keeps_hints_;
  meta_->StoreExpiring(*batch_, group_);
  return std::move(result_);
}

void Expirer::Delete(const std::string& key, std::string_view stamp) {
  storage::Version tombstone;
  tombstone.kind = storage::VersionKind::kTombstone;
  tombstone.stamp = stamp;
  std::string encoded = storage::Encode(tombstone);
  batch_->Put(storage::VersionKey(group_, key, timestamp_), encoded);
  if (!recent_->empty()) recent_->Note(key, timestamp_);
  rows_->Replace(key, timestamp_, encoded);
  recent_->changes().Note(key, timestamp_, encoded);
}

absl::Status Expirer::TakeParked() {
  if (!meta_->parked) return absl::OkStatus();
  auto it = view_->NewIterator(ParkedBounds(group_));
  bool left = false;
  meta_->parked = false;  // Take may find that some can't be written to yet
  for (it->Seek(storage::MetaKey(group_, ParkedName(ShardId(), ""))); it->Valid() && !full();) {
    ShardId id = ParkedShardOf(NameOf(it->key()));
    const ShardDescriptor* shard = meta_->shards.Find(id);
    if (shard != nullptr && IsBlocked(*meta_, *shard)) {
      left = true;
      it->Seek(BehindParked(group_, id));
      continue;
    }
    batch_->Delete(it->key());
    absl::StatusOr<bool> keeps_hint = TakeHinted(ParkedKeyOf(NameOf(it->key())));
    if (!keeps_hint.ok()) return keeps_hint.status();
    if (*keeps_hint) Park(id, ParkedKeyOf(NameOf(it->key())));
    it->Next();
  }
  if (!it->status().ok()) return it->status();
  result_.more = it->Valid();
  meta_->parked = meta_->parked || left || it->Valid();
  return absl::OkStatus();
}

absl::Status Expirer::TakeDue() {
  const uint64_t millis = meta_->expiring.millis;
  std::string end = DueName(millis - std::min(millis, DelayMillis(*meta_, timestamp_)) + 1, "");
  std::string from = DueFrom(*meta_);
  if (from >= end) return absl::OkStatus();
  auto it = view_->SeekFirst(Bounds(group_, from, end));
  for (; it->Valid() && !full(); it->Next()) {
    absl::StatusOr<bool> keeps_hint = TakeHinted(DueKeyOf(NameOf(it->key())));
    if (!keeps_hint.ok()) return keeps_hint.status();
    if (*keeps_hint) end = std::min(end, std::string(NameOf(it->key())));
    if (!*keeps_hint) batch_->Delete(it->key());
  }
  if (!it->status().ok()) return it->status();
  result_.more = result_.more || it->Valid();
  meta_->due_from = it->Valid() ? std::min(end, std::string(NameOf(it->key()))) : end;
  return absl::OkStatus();
}

absl::Status Expirer::TakeAwaited(const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    if (bytes_ >= 2 * kValueBytesReadMax) break;
    if (std::ranges::any_of(due_, [&key](const auto& row) { return row.first == key; })) continue;
    if (absl::Status taken = Take(key).status(); !taken.ok()) return taken;
  }
  return absl::OkStatus();
}

void Expirer::Park(ShardId shard, std::string_view key) {
  batch_->Put(storage::MetaKey(group_, ParkedName(shard, key)), "");
  meta_->parked = true;
}

// A promotion keeps either the replicated version or, after the next round, the newest one.
absl::Status Expirer::ParkIfDue(ShardId shard, std::string_view key) {
  for (Timestamp at : {meta_->CopiedUpto(), timestamp_}) {
    auto newest = reader_.Newest(key, at);
    if (!newest.ok()) return newest.status();
    if (!newest->has_value()) continue;
    bytes_ += (*newest)->version.value.size();
    const uint64_t end_ms = EndOf((*newest)->version.expiry);
    if (end_ms != 0 && end_ms <= meta_->expiring.millis) Park(shard, key);
  }
  return absl::OkStatus();
}

uint64_t Expirer::DelayMillis(const GroupMeta& meta, Timestamp now) {
  constexpr uint64_t kMarginMillis = 5'000;
  if (meta.standby.writable()) return 0;
  return MillisOf(now) - MillisOf(std::min(now, meta.CopiedUpto())) + kMarginMillis;
}

absl::StatusOr<bool> Expirer::TakeHinted(std::string_view key) {
  constexpr uint64_t kPostponedMillis = 1'000;
  absl::StatusOr<bool> listed = Take(key);
  if (!listed.value_or(false)) return listed;
  if (!std::binary_search(command_->stalled_collections.begin(),
                          command_->stalled_collections.end(), collections::PrefixOfKey(key)))
    return keeps_hints_ = true;
  meta_->StoreDue(*batch_, group_, meta_->expiring.millis + kPostponedMillis, key);
  return false;
}

bool Expirer::IsWritable(std::string_view key) const {
  return meta_->shards.Serving(key) != nullptr && !meta_->outputs.BlocksExpiry(key) &&
         !meta_->transactions.IsLocked(key);
}

absl::StatusOr<bool> Expirer::MayHaveEntries(std::string_view key) const {
  if (!command_->lists_records || !collections::HasRecordForm(key)) return false;
  const collections::Keys keys(collections::PrefixOfKey(key));
  if (!IsWritable(keys.definition())) return true;
  auto definition = reader_.Get(keys.definition(), timestamp_);
  if (!definition.ok()) return definition.status();
  return definition->has_value();
}

// Since the hint was stored, the key may have been written again, deleted, or moved away.
absl::StatusOr<bool> Expirer::Take(std::string_view key) {
  ++looked_;
  const ShardDescriptor* shard = meta_->shards.At(key);
  if (shard == nullptr) return false;
  const bool blocked = !IsWritable(key);
  // The hint may belong to a staged row, which must be examined again after its commit.
  if (blocked || meta_->outputs.HasExpiringRows(shard->range)) Park(shard->id, key);
  if (blocked) return false;
  if (!meta_->standby.writable()) {
    if (absl::Status parked = ParkIfDue(shard->id, key); !parked.ok()) return parked;
    return false;
  }
  auto newest = reader_.Newest(key, timestamp_);
  if (!newest.ok()) return newest.status();
  if (!newest->has_value()) return false;
  const storage::Version& version = (*newest)->version;
  bytes_ += version.value.size();
  const uint64_t end_ms = EndOf(version.expiry);
  if (version.kind != storage::VersionKind::kValue || end_ms == 0 ||
      end_ms > meta_->expiring.millis)
    return false;
  absl::StatusOr<bool> listed = MayHaveEntries(key);
  if (!listed.ok()) return listed;
  if (*listed) {
    result_.due_records.push_back(
        {std::string(key), std::string(version.value), (*newest)->timestamp});
    return true;
  }
  // Two hints may name the same key, and etcd's watchers must get one event.
  if (!meta_->etcd.open() ||
      std::ranges::none_of(due_, [key](const auto& row) { return row.first == key; }))
    due_.emplace_back(key, meta_->etcd.open() ? etcd::ChargedBytes(key, version.value) : 0);
  return false;
}

absl::StatusOr<std::optional<uint64_t>> Expirer::NextDue(const storage::View& view, GroupId group,
                                                         const GroupMeta& meta) {
  if (meta.parked) {
    auto it = view.SeekFirst(ParkedBounds(group));
    while (it->Valid()) {
      ShardId id = ParkedShardOf(NameOf(it->key()));
      const ShardDescriptor* shard = meta.shards.Find(id);
      if (shard == nullptr || !IsBlocked(meta, *shard)) return std::optional<uint64_t>(0);
      it->Seek(BehindParked(group, id));
    }
    if (!it->status().ok()) return it->status();
  }
  std::string from = DueFrom(meta);
  auto it = view.SeekFirst(Bounds(group, from, PrefixEnd(from.substr(0, 1))));
  if (it->Valid()) return std::optional<uint64_t>(DueEndOf(NameOf(it->key())));
  if (!it->status().ok()) return it->status();
  return std::optional<uint64_t>();
}

}  // namespace kvd::shard
