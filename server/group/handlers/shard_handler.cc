#include "server/group/handlers/shard_handler.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/group/replica/copied_rows.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> ShardHandler::Execute(const Command& command,
                                                    const EntryContext& entry) {
  CommandResult result;
  if (command.kind == CommandKind::kFence) {
    replica_.meta.fence = std::max(replica_.meta.fence, command.operation);
    replica_.meta.StoreFence(entry.batch, replica_.group);
    return result;
  }
  // Under a needless range tombstone, the files of an import would be ingested into level 0.
  absl::StatusOr<bool> empty = Reads(command) ? IsEmpty(command.step->range) : false;
  if (Attempt::HasMissed()) return result;
  // Imported keys have the timestamps of another group.
  replica_.applied_times.Clear();
  result.status = ExecuteStep(command, entry, empty.value_or(false), &result);
  return result;
}

absl::StatusOr<bool> ShardHandler::IsEmpty(const KeyRange& range) const {
  auto [begin, end] = storage::VersionBounds(replica_.group, range);
  // The seek would have to skip all deleted versions.
  if (begin >= end || replica_.engine->base().ApproximateBytes(begin, end) > 1 << 20) return false;
  auto it = replica_.engine->base().SeekFirst({.lower = begin, .upper = end});
  if (!it->status().ok()) return it->status();
  return !it->Valid();
}

absl::Status ShardHandler::ExecuteStep(const Command& command, const EntryContext& entry,
                                       bool range_is_empty, CommandResult* result) {
  const Timestamp timestamp = entry.timestamp;
  storage::WriteBatch& batch = entry.batch;
  const ShardStep& step = *command.step;
  absl::Status fits = CheckRows(step);
  if (fits.ok()) fits = CheckLeaves(step, timestamp);
  if (!fits.ok()) return fits;
  // The first copy ends before the locks of prepared transactions. These may still commit at an
  // earlier timestamp than this entry's, so the history from there on is kept.
  Timestamp now = timestamp;
  const ShardDescriptor* leaves = replica_.meta.shards.Find(step.shard);
  if (step.kind == StepKind::kBeginExport && leaves != nullptr)
    now = std::min(
        {now, replica_.meta.transactions.SettledUpto(leaves->range), replica_.meta.CopiedUpto()});
  auto effect = replica_.meta.shards.Apply(step, now);
  if (!effect.ok()) return effect.status();
  replica_.meta.StoreShards(*effect, batch, replica_.group);
  for (ShardId id : effect->changed) {
    replica_.NoteExport(id);
    if (!effect->takes_rows) replica_.load.Forget(id);
  }
  if (!effect->changed.empty() && !effect->takes_rows) replica_.UpdateMeteredRanges();
  if (effect->erased) {
    auto [begin, end] = storage::VersionBounds(replica_.group, *effect->erased);
    replica_.engine->Erase(*effect->erased, kTimestampMax, batch);
    if (!range_is_empty) batch.DeleteRange(begin, end);
    replica_.row_cache.Clear();
  }
  // Staged rows of an output are useless once the group's part of its range has changed.
  bool moved = !effect->changed.empty() && (step.kind == StepKind::kFreeze || effect->completes);
  if (moved) outputs_->Store(replica_.meta.outputs.Moved(effect->shard->range), batch);
  if (effect->takes_rows && !imports_.Add(step, entry)) TakeRows(step, command.expiring_ms, batch);
  if (effect->completes) {
    // The imported history may have writers that the table has never seen.
    replica_.writers.Restart(timestamp);
    replica_.recent.changes().Skip(timestamp);
    replica_.row_cache.Clear();
    replica_.RaiseSafePoint(step.safe_point, timestamp, batch);
    // A standby's floor can lie above its saved keys, which the safe point must not pass.
    if (replica_.meta.floor < step.after && step.after < timestamp) {
      replica_.meta.floor = step.after;
      replica_.meta.StoreSafePoint(batch, replica_.group);
    }
  }
  // A shard that is recreated after the loss of its data has no earlier history.
  if (step.kind == StepKind::kInstall && step.safe_point)
    replica_.RaiseSafePoint(step.safe_point, timestamp, batch);
  result->answer = Encode(StepAnswer{effect->outcome, effect->shard, replica_.meta.floor});
  if (replica_.events.on_shards_changed && !effect->changed.empty() && !effect->takes_rows)
    replica_.events.on_shards_changed();
  return absl::OkStatus();
}

// The keys must be in order and in the shard, and each version in the round and well-formed. The
// versions of a key may span several chunks.
absl::Status ShardHandler::CheckRows(const ShardStep& step) const {
  const ShardDescriptor* shard = replica_.meta.shards.Find(step.shard);
  if (shard == nullptr) return absl::OkStatus();  // the shard table rejects the step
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
                                                 ": rows are outside the shard or malformed"));
}

// A shard leaves only when no output is being published in it and its transactions are finished.
// It also waits, for a limited time, for staged rows: the job would have to stage them again.
absl::Status ShardHandler::CheckLeaves(const ShardStep& step, Timestamp now) {
  const ShardDescriptor* shard = replica_.meta.shards.Find(step.shard);
  if (shard == nullptr) return absl::OkStatus();
  bool freezes = step.kind == StepKind::kFreeze && shard->state == ShardState::kServing;
  if (freezes && replica_.meta.transactions.Holds(shard->range)) {
    transactions_->KeepClear(shard->range);
    return BusyError(absl::StrCat("a transaction is in progress in shard ", shard->id.value()), 20);
  }
  if (replica_.meta.outputs.records().empty()) return absl::OkStatus();
  bool leaves = (step.kind == StepKind::kBeginExport && !shard->operation) ||
                (step.kind == StepKind::kFreeze && shard->state == ShardState::kServing);
  if (!leaves) return absl::OkStatus();
  const OutputRecord* lock = replica_.meta.outputs.LockOn(shard->range);
  if (lock == nullptr) lock = replica_.meta.outputs.StagedOn(shard->range, now);
  if (lock == nullptr) return absl::OkStatus();
  return BusyError(absl::StrCat("the output of ", NameOf(lock->owner),
                                " is being published in shard ", shard->id.value()),
                   50);
}

void ShardHandler::TakeRows(const ShardStep& step, uint64_t expiring_ms,
                            storage::WriteBatch& batch) {
  ForEachRow(step.rows, [&](const ShardRow& row) {
    WriteCopiedRow(replica_, row, expiring_ms, batch);
    return true;
  });
}

// Any replica can export. Timestamps rise with the log, so all replicas agree up to its clock, and
// all keep the history above the shard's pin.
absl::StatusOr<ExportRequest> ShardHandler::ResolveExport(ExportRequest request) const {
  const ShardDescriptor* shard = replica_.meta.shards.Find(request.shard);
  bool moves = shard != nullptr && shard->operation == request.operation &&
               shard->state != ShardState::kImporting;
  if (!replica_.EngineIsCurrent() || !moves || request.upto > replica_.meta.clock) {
    return absl::UnavailableError(absl::StrCat("this replica of group ", replica_.group.value(),
                                               " is behind the move of shard ",
                                               request.shard.value()));
  }
  if (request.after == kNothingReplicated) request.after = Timestamp();
  if (request.after && request.after < replica_.meta.safe_point) {
    return absl::OutOfRangeError(absl::StrCat("the history of group ", replica_.group.value(),
                                              " begins at ", replica_.meta.safe_point.value(),
                                              ", not at ", request.after.value()));
  }
  // Outputs and transactions in progress will write versions with past timestamps.
  Timestamp settled = std::min(replica_.meta.outputs.SettledUpto(shard->range),
                               replica_.meta.transactions.SettledUpto(shard->range));
  auto expiring_ms = expiry_->ExpiringMillis();
  if (!expiring_ms) {
    return absl::UnavailableError(absl::StrCat("this replica of group ", replica_.group.value(),
                                               " has not recovered its expiry clock yet"));
  }
  request.expiring_ms = *expiring_ms;
  // On a standby, the last round of the move takes the versions that are not yet complete.
  if (!request.upto)
    request.upto = std::min({replica_.meta.clock, settled, replica_.meta.CopiedUpto()});
  bool waits = settled < replica_.meta.clock && request.upto <= request.after;
  if (request.upto > settled || waits) {
    return absl::UnavailableError(absl::StrCat("shard ", request.shard.value(), " of group ",
                                               replica_.group.value(),
                                               " has no further rows to export yet"));
  }
  return request;
}

// All versions of a deleted keyspace are garbage by now. A key that was begun must be completed.
bool ShardHandler::ExportsNothing(const ExportRequest& request) const {
  return replica_.meta.etcd.HasExpired(replica_.meta.safe_point) && !request.key_after;
}

absl::StatusOr<ExportedRows> ShardHandler::Export(const ExportRequest& request) const {
  auto wanted = ResolveExport(request);
  if (!wanted.ok()) return wanted.status();
  ExportedRows out{wanted->upto};
  if (ExportsNothing(request)) return out;
  absl::Status taken =
      ExportRows(replica_.reader(), replica_.meta.shards.Find(request.shard)->range, *wanted,
                 replica_.recent.Find(request.shard), &out);
  if (!taken.ok()) return replica_.Unreadable(taken);
  return out;
}

bool ShardHandler::IsSmallExport(const ExportRequest& request) const {
  const RecentWrites::Shard* recent = replica_.recent.Find(request.shard);
  if (recent == nullptr || request.after < recent->since) return false;
  size_t left = replica_.options.exported_look_ups_max;
  return std::ranges::all_of(
      recent->keys, [&](const auto& key) { return key.second <= request.after || left-- > 0; });
}

absl::StatusOr<ShardHandler::ExportJob> ShardHandler::PrepareExport(
    const ExportRequest& request) const {
  auto wanted = ResolveExport(request);
  if (!wanted.ok()) return wanted.status();
  if (ExportsNothing(request))
    return ExportJob([upto = wanted->upto] { return ExportedRows{upto}; });
  auto view = std::make_shared<RecentFilesView>(replica_.engine->Snapshot(), request.after);
  return ExportJob(
      [engine = replica_.shared_engine, view, group = replica_.group, wanted = *wanted,
       range = replica_.meta.shards.Find(request.shard)->range]() -> absl::StatusOr<ExportedRows> {
        MayWaitForDisk even_without_a_worker;
        ExportedRows out{wanted.upto};
        auto [begin, end] =
            storage::VersionBounds(group, {std::max(range.start, wanted.key), range.end});
        if (!wanted.after) out.shard_bytes = engine->RawBytes(begin, end);
        absl::Status taken = ExportRows({view.get(), group}, range, wanted, nullptr, &out);
        if (!taken.ok()) return taken;
        return out;
      });
}

}  // namespace kvd::shard
