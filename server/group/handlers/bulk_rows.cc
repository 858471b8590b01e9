#include "server/group/handlers/bulk_rows.h"

namespace kvd::shard {

void StoreBlocks(ReplicaState& replica, const OutputOwner& owner,
                 const std::vector<const CheckedBlock*>& blocks, storage::WriteBatch& batch) {
  const OutputRecord& record = *replica.meta.outputs.Find(owner);
  RowBlockReader reader;
  for (const CheckedBlock* block : blocks) {
    batch.Put(storage::BlockKey(replica.group, record.token, block->last_key), block->block);
    replica.quota_guard.NoteStaged(record.token, *block);
    if (!block->expiring || !reader.Open(block->block).ok()) continue;
    int64_t offset_ms = record.expiry_offset_ms.value_or(0);
    while (reader.Next()) {
      const BlockRow& row = reader.row();
      if (row.expires_at_ms == 0) continue;
      replica.meta.StoreDue(batch, replica.group,
                            storage::ShiftExpiry(row.expires_at_ms, offset_ms), row.key);
    }
  }
}

void PublishLayers(ReplicaState& replica, const OutputRecord& record, const EntryContext& entry) {
  using storage::LayerKind;
  if (record.rows != 0) {
    replica.engine->Add({{record.at, LayerKind::kRows, record.token},
                         record.ranges,
                         record.expiry_offset_ms.value_or(0),
                         record.writer},
                        entry.batch);
  }
  if (!record.merge) {
    replica.engine->Add({{record.at, LayerKind::kTombstone, record.token}, record.ranges},
                        entry.batch);
  }
  if (!record.merge && record.rows == 0) {
    for (const KeyRange& range : record.ranges)
      replica.row_cache.empty_ranges().Add(range, record.at);
  }
  replica.quota_guard.NotePublished(record);
  for (const KeyRange& range : record.ranges) replica.NoteResized(range);
  // The new versions are in neither list of recent writes: watches and moves read the engine.
  replica.recent.changes().Skip(record.at);
  replica.recent.Skip(record.range, record.at);
}

}  // namespace kvd::shard
