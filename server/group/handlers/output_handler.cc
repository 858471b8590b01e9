#include "server/group/handlers/output_handler.h"

#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "server/group/handlers/bulk_rows.h"
#include "server/group/handlers/output_rows_before_v15.h"
#include "server/group/state/output_codec.h"

namespace kvd::shard {
namespace {

// The range that the step would lock; null: none.
const KeyRange* RangeToLock(const OutputTable& outputs, const OutputStep& step) {
  if (step.kind == OutputStepKind::kOpen) return step.exclusive ? &step.range : nullptr;
  const OutputRecord* record = outputs.Find(step.owner);
  bool staged = record != nullptr && record->phase == OutputPhase::kStaging;
  return step.kind == OutputStepKind::kPrepare && staged ? &record->range : nullptr;
}

}  // namespace

absl::StatusOr<CommandResult> OutputHandler::Execute(const Command& command,
                                                     const EntryContext& entry) {
  const OutputStep& step = *command.output;
  CommandResult result;
  if (replica_.meta.etcd.open() && step.kind == OutputStepKind::kOpen) {
    result.status = absl::FailedPreconditionError(step.owner.bulk()
                                                      ? "bulk changes cannot write etcd's keyspace"
                                                      : "jobs cannot publish in etcd's keyspace");
    return result;
  }
  replica_.applied_times.Clear();
  std::optional<OutputTable> before;
  if (Reads(command)) before = replica_.meta.outputs;
  // A prepared transaction may get an earlier timestamp than the output's lock.
  const KeyRange* locked = RangeToLock(replica_.meta.outputs, step);
  if (locked != nullptr && replica_.meta.transactions.HasLocksIn(*locked)) {
    transactions_->KeepClear(*locked);
    result.status = BusyError("a transaction is in progress in the range", 20);
    return result;
  }
  OutputEffect effect =
      replica_.meta.outputs.Apply(step, entry.timestamp, replica_.meta.shards, command.expiring_ms);
  if (!effect.blocks.empty()) StoreBlocks(replica_, step.owner, effect.blocks, entry.batch);
  absl::Status read;
  if (effect.takes_rows) read = StageRows(replica_, step, &effect.status, entry.batch);
  if (effect.resolves) read = ResolveRows(replica_, step, &effect, entry.batch);
  if (Attempt::HasMissed()) {
    replica_.meta.outputs = *std::move(before);
    return result;
  }
  if (!read.ok()) return read;
  // The cached versions are no longer the newest.
  if (step.kind == OutputStepKind::kCommit && effect.unlocked) {
    KVD_FAULT_POINT(kOutputCounts);
    replica_.row_cache.Clear();
  }
  if (effect.published) PublishLayers(replica_, *effect.published, entry);
  Store(effect, entry.batch);
  result.status = effect.status;
  result.answer = Encode(effect.answer);
  return result;
}

void OutputHandler::Store(const OutputEffect& effect, storage::WriteBatch& batch) {
  replica_.meta.StoreOutputs(effect, batch, replica_.group);
  for (const KeyRange& range : effect.erased) {
    auto [begin, end] = storage::StagedBounds(replica_.group, range);
    batch.DeleteRange(begin, end);
  }
  for (Timestamp token : effect.dropped) {
    replica_.engine->DropBlocks(token, batch);
    replica_.quota_guard.Forget(token);
  }
  if (effect.unlocked && replica_.events.on_shards_changed) replica_.events.on_shards_changed();
}

}  // namespace kvd::shard
