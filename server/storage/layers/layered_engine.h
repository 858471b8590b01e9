// One replica's view of the store's engine. Reads show the replica's layers as ordinary versions,
// and omit the versions of the hidden interval; writes go to the base engine unchanged.
//
// The layers are local state: each replica replaces them by stored versions at its own pace, which
// changes no result of a read. They are changed on the group's loop, and read on any thread.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/storage/layers/layered_view.h"

namespace kvd::storage {

class LayeredEngine final : public Engine {
 public:
  // `base` outlives it.
  LayeredEngine(Engine* base, GroupId group) : base_(base), group_(group) {}

  Engine& base() const { return *base_; }
  GroupId group() const { return group_; }
  SharedLayers layers() const;

  // Sets the layers that are stored in the base engine.
  void Reset(std::vector<Layer> layers);
  // The following changes take effect at once: `batch` must be written before the next read.
  void Add(Layer layer, WriteBatch& batch);
  // Ends a layer in a range in which the stored versions have become equivalent.
  void Shrink(const LayerId& id, const KeyRange& range, WriteBatch& batch);
  // Ends all layers older than `below` in a range whose versions are erased or no longer needed.
  void Erase(const KeyRange& range, Timestamp below, WriteBatch& batch);
  // Ends the layers whose versions are in the interval, and cancels their ingestion.
  void DropLayers(const TimeInterval& interval, WriteBatch& batch);
  // Takes effect at once. An empty interval hides nothing. Requires: no layer is in the interval;
  // Add drops later ones.
  void Hide(const TimeInterval& interval);
  // Removes the blocks that are staged under `token`.
  void DropBlocks(Timestamp token, WriteBatch& batch);

  // Deletes stored pairs, and notes the extent for a compaction that returns their space.
  void DeleteAndNote(Extent extent, WriteBatch& batch);
  bool has_deleted() const { return !deleted_.empty(); }
  std::vector<Extent> TakeDeleted() { return std::exchange(deleted_, {}); }

  // Rows are written to files on another thread. Such a file must not be ingested once its keys
  // have been erased, so it carries the generation at which it was begun.
  uint64_t generation() const { return generation_; }
  // Starts a new generation. While WouldStall is true, it may wait for an ingestion.
  void CancelIngestions();
  // ABORTED if the generation is over. On any thread.
  absl::Status IngestRows(std::unique_ptr<Staging> addition, uint64_t generation);

  // Engine
  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override {
    if (!layered_ && !hides_) return base_->NewIterator(options);
    return NewLayeredIterator(*base_, layers(), hidden(), options);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return GetLayered(*base_, layers(), hidden(), key);
  }
  std::unique_ptr<View> Snapshot() override;
  uint64_t ApproximateBytes(std::string_view begin, std::string_view end) const override;
  uint64_t RawBytes(std::string_view begin, std::string_view end) const override;
  std::unique_ptr<WriteBatch> NewBatch() override { return base_->NewBatch(); }
  bool WouldStall() override { return base_->WouldStall(); }
  absl::Status Write(WriteBatch& batch) override { return base_->Write(batch); }
  absl::StatusOr<std::optional<std::string>> GetPersisted(std::string_view key) const override {
    return base_->GetPersisted(key);
  }
  absl::Status Flush() override { return base_->Flush(); }
  absl::StatusOr<std::unique_ptr<Staging>> NewStaging(std::string_view begin,
                                                      std::string_view end) override {
    return base_->NewStaging(begin, end);
  }
  absl::Status Ingest(std::unique_ptr<Staging> staging) override {
    return base_->Ingest(std::move(staging));
  }
  absl::Status MakeWay(Staging* staging) override { return base_->MakeWay(staging); }
  absl::StatusOr<std::unique_ptr<Staging>> NewAddition() override { return base_->NewAddition(); }
  absl::Status IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) override {
    return base_->IngestAddition(std::move(addition), guard);
  }
  absl::Status Compact(std::string_view begin, std::string_view end) override {
    return base_->Compact(begin, end);
  }
  void ReleaseFiles() override { base_->ReleaseFiles(); }
  uint64_t DiskBytes() const override { return base_->DiskBytes(); }

 private:
  TimeInterval hidden() const;
  std::vector<Layer> CopyLayers() const;
  void Store(const Layer& layer, WriteBatch& batch);
  void Publish(std::vector<Layer> layers, WriteBatch& batch);
  void Set(std::vector<Layer> layers);
  // Of the blocks that stand for versions in [begin, end).
  uint64_t BlockBytes(std::string_view begin, std::string_view end) const;

  Engine* const base_;
  const GroupId group_;
  std::atomic<bool> layered_ = false;
  mutable std::mutex layers_mutex_;
  SharedLayers layers_;  // guarded by layers_mutex_
  std::atomic<bool> hides_ = false;
  TimeInterval hidden_;  // guarded by layers_mutex_
  std::mutex ingestion_mutex_;
  std::atomic<uint64_t> generation_ = 0;  // changed under ingestion_mutex_
  std::vector<Extent> deleted_;
};

// The timestamp just below a group's oldest durable layer. Garbage collection must not remove a
// later tombstone, which may hide a row of a layer. Read it after the durable safe point.
// Thread-safe.
absl::StatusOr<Timestamp> DurableLayerPin(const Engine& engine, GroupId group);

}  // namespace kvd::storage
