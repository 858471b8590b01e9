// Steps of the controller's on the group's shards: what they do beside changing the table.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/own_keys.h"
#include "proto/util/bytes.h"
#include "proto/util/check.h"
#include "server/group/data_group.h"
#include "server/group/state/shard_codec.h"
#include "server/storage/engine/middle.h"

namespace kvd::shard {

// Keys in order, each in the shard, each version in the round and well-formed. A key may have begun
// in an earlier chunk, or go on in the next one.
absl::Status DataGroup::CheckRows(const ShardStep& step) const {
  const ShardDescriptor* shard = meta_.shards.Find(step.shard);
  if (shard == nullptr) return absl::OkStatus();  // the table says so
  std::string_view before = step.key;
  bool fit = ForEachRow(step.rows, [&](const ShardRow& row) {
    bool begun = row.key == step.key && row.timestamp <= step.key_after;
    bool goes_on = row.key == step.next_key && row.timestamp <= step.next_after;
    bool inside = shard->range.Contains(row.key) && row.key >= before && !begun &&
                  (step.next_key.empty() || row.key < step.next_key || goes_on);
    before = row.key;
    return inside && row.timestamp > step.after && row.timestamp <= step.at &&
           storage::DecodeVersion(row.version).has_value();
  });
  if (fit) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("import of shard ", step.shard.value(),
                                                 ": rows that do not belong to it, or malformed"));
}

void DataGroup::TakeRows(const ShardStep& step, uint64_t expiring_ms, storage::WriteBatch& batch) {
  ForEachRow(step.rows, [&](const ShardRow& row) {
    auto version = *storage::DecodeVersion(row.version);
    std::string key = storage::VersionKey(group_, row.key, row.timestamp);
    if (uint64_t left_ms = EndOf(version.expiry); left_ms != 0) {
      uint64_t end_ms = std::max(expiring_ms, meta_.expiring.millis) + left_ms;
      version.expiry = ExpiryAt(end_ms);
      batch.Put(key, storage::Encode(version));
      meta_.StoreDue(batch, group_, end_ms, row.key);
      return true;
    }
    batch.Put(key, row.version);
    if (version.kind == storage::VersionKind::kTombstone) sweeper_.NoteDeath(row.timestamp);
    if (version.expiry) {
      sweeper_.NoteDeath(version.expiry);
      no_expiries_ = false;
      // What has expired by the clock does so without a push.
      if (version.expiry > meta_.clock) batch.Put(ExpiryKey(group_, version.expiry), "");
    }
    return true;
  });
}

// What is written to a shard that leaves is kept in mind from here on.
void DataGroup::NoteExport(ShardId id) {
  const ShardDescriptor* shard = meta_.shards.Find(id);
  bool leaves = shard != nullptr && shard->operation && shard->state != ShardState::kImporting;
  leaves ? recent_.Watch(*shard, meta_.clock) : recent_.Forget(id);
}

void DataGroup::NoteExports() {
  recent_.Clear();
  for (const auto& [start, shard] : meta_.shards.shards()) NoteExport(shard.id);
}

absl::Status DataGroup::ExecuteShard(const Command& command, Timestamp timestamp,
                                     CommandResult* result, storage::WriteBatch& batch) {
  const ShardStep& step = *command.step;
  absl::Status fits = CheckRows(step);
  if (fits.ok()) fits = CheckLeaves(step, timestamp);
  if (!fits.ok()) return fits;
  // What is copied first ends before locks of writes over several groups: they may yet be written
  // as of an earlier time than this, and the history from there on is kept.
  Timestamp now = timestamp;
  const ShardDescriptor* leaves = meta_.shards.Find(step.shard);
  if (step.kind == StepKind::kBeginExport && leaves != nullptr)
    now = std::min(now, meta_.transactions.SettledUpto(leaves->range));
  auto effect = meta_.shards.Apply(step, now);
  if (!effect.ok()) return effect.status();
  meta_.StoreShards(*effect, batch, group_);
  for (ShardId id : effect->changed) {
    NoteExport(id);
    if (!effect->takes_rows) load_.Forget(id);
  }
  if (effect->erased) {
    auto [begin, end] = storage::VersionBounds(group_, *effect->erased);
    batch.DeleteRange(begin, end);
    row_cache_.Clear();
  }
  // What is staged for some keys of an output is no use once others are here.
  bool moved = !effect->changed.empty() && (step.kind == StepKind::kFreeze || effect->completes);
  if (moved) NoteOutputs(meta_.outputs.Moved(effect->shard->range), batch);
  if (effect->takes_rows) TakeRows(step, command.expiring_ms, batch);
  if (effect->completes) {
    // The history that came along may hold what this table of writers has never seen.
    writers_.Restart(timestamp);
    recent_.changes().Skip(timestamp);
    row_cache_.Clear();
    RaiseSafePoint(step.safe_point, timestamp, batch);
  }
  // A shard that begins anew after its data was lost: what it held before is not told any more.
  if (step.kind == StepKind::kInstall && step.safe_point)
    RaiseSafePoint(step.safe_point, timestamp, batch);
  result->answer = Encode(StepAnswer{effect->outcome, effect->shard, meta_.floor});
  if (on_shards_changed && !effect->changed.empty() && !effect->takes_rows) on_shards_changed();
  return absl::OkStatus();
}

absl::StatusOr<std::string> DataGroup::MiddleOf(const ShardDescriptor& shard) const {
  absl::StatusOr<std::string> middle = std::string();
  bool known = middle_look_up_.Try(loop_disk_, [&] { middle = FindMiddle(shard); });
  if (known) return middle;
  return absl::UnavailableError("the shard's sizes are being read from disk");
}

absl::StatusOr<std::string> DataGroup::FindMiddle(const ShardDescriptor& shard) const {
  auto [begin, end] = storage::VersionBounds(group_, shard.range);
  auto middle = storage::MiddleKey(*engine_, begin, end);
  if (!middle.ok() || middle->empty()) return middle;
  auto key = storage::UserKeyOf(*middle);
  // The stores' own keys stay together.
  if (key) *key = std::min(*key, OwnKeysStart());
  if (!key || *key <= shard.range.start || !shard.range.Contains(*key)) return std::string();
  // If it is the first one, nothing would be on its left.
  storage::IterateOptions options;
  options.lower = begin;
  options.upper = *middle;
  auto it = engine_->NewIterator(options);
  it->Seek(begin);
  if (!it->status().ok()) return it->status();
  bool first = !it->Valid() || storage::UserKeyOf(it->key()) == key;
  return first ? std::string() : std::string(*key);
}

// Any replica will do: what it has up to its clock is what all have, as timestamps rise with the
// log, and what is newer than the shard's pin is kept on all.
absl::StatusOr<ExportedRows> DataGroup::Export(const ExportRequest& request) const {
  const ShardDescriptor* shard = meta_.shards.Find(request.shard);
  bool moves = shard != nullptr && shard->operation == request.operation &&
               shard->state != ShardState::kImporting;
  if (!EngineIsCurrent() || !moves || request.upto > meta_.clock) {
    return absl::UnavailableError(absl::StrCat(
        "this replica of group ", group_.value(), " does not know of the move of shard ",
        request.shard.value(), " yet, or of all that is asked for"));
  }
  if (request.after && request.after < meta_.safe_point) {
    return absl::OutOfRangeError(absl::StrCat("the history of group ", group_.value(),
                                              " begins at ", meta_.safe_point.value(), ", not at ",
                                              request.after.value()));
  }
  // What is being published there becomes versions of a time that has passed.
  Timestamp settled = std::min(meta_.outputs.SettledUpto(shard->range),
                               meta_.transactions.SettledUpto(shard->range));
  ExportRequest wanted = request;
  auto expiring_ms = ExpiringMillis();
  if (!expiring_ms) {
    return absl::UnavailableError(
        absl::StrCat("this replica of group ", group_.value(), " does not know yet when keys end"));
  }
  wanted.expiring_ms = *expiring_ms;
  ExportedRows out;
  out.upto = request.upto ? request.upto : std::min(meta_.clock, settled);
  bool waits = settled < meta_.clock && out.upto <= request.after;
  if (out.upto > settled || waits) {
    return absl::UnavailableError(absl::StrCat("shard ", request.shard.value(), " of group ",
                                               group_.value(),
                                               " has nothing more to give for now"));
  }
  absl::Status taken =
      ExportRows(reader(), shard->range, wanted, recent_.Find(request.shard), &out);
  if (!taken.ok()) return Unreadable(taken);
  return out;
}

}  // namespace kvd::shard
