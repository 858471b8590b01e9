#include "server/group/maintenance/snapshot_scan.h"

#include "proto/foundation/encoding/codec.h"
#include "server/storage/layers/layer.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::shard {

SnapshotScan::SnapshotScan(storage::Engine* engine, GroupId group, size_t chunk_bytes)
    : engine_(engine),
      view_(engine->Snapshot()),
      bounds_(storage::GroupBounds(group)),
      chunk_bytes_(chunk_bytes),
      starts_{bounds_.first},
      iterator_(view_->NewIterator(
          {.lower = bounds_.first, .upper = bounds_.second, .fill_cache = false})) {}

SnapshotScan::Chunk SnapshotScan::Read(uint64_t sequence) {
  if (sequence >= starts_.size()) return {absl::OutOfRangeError("no such chunk")};
  if (sequence != next_) iterator_->Seek(starts_[sequence]);
  next_ = kNowhere;
  Chunk chunk;
  chunk.data.reserve(chunk_bytes_ + chunk_bytes_ / 16);
  Writer w(&chunk.data);
  for (; iterator_->Valid() && chunk.data.size() < chunk_bytes_; iterator_->Next()) {
    std::string_view key = iterator_->key(), value = iterator_->value();
    bool version = storage::IsVersionKey(key) || storage::IsStagedKey(key);
    chunk.corruption.Update(version ? storage::CheckVersion(key, value)
                                    : storage::CheckLayerData(key, value));
    w.Bytes(key);
    w.Bytes(value);
  }
  if (!iterator_->status().ok()) return {iterator_->status()};
  chunk.last = !iterator_->Valid();
  next_ = sequence + 1;
  if (!chunk.last && next_ == starts_.size()) {
    starts_.emplace_back(iterator_->key());
    bytes_ += chunk.data.size();
  }
  return chunk;
}

}  // namespace kvd::shard
