#include "server/storage/layers/layered_engine.h"

#include <algorithm>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/types/row_block.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

// The compression ratio of the first block at or after `position`.
double BlockExpansionAt(const Engine& engine, const std::string& position) {
  auto it = engine.SeekFirst(
      {.lower = position, .upper = PrefixEnd(position.substr(0, kSpacePrefixBytes))});
  if (!it->Valid()) return 1;
  auto block = CheckBlock(std::string(it->value()));
  return block.ok() ? static_cast<double>(block->bytes) / static_cast<double>(block->block.size())
                    : 1;
}

}  // namespace

SharedLayers LayeredEngine::layers() const {
  if (!layered_) return nullptr;
  std::lock_guard lock(layers_mutex_);
  return layers_;
}

std::vector<Layer> LayeredEngine::CopyLayers() const {
  SharedLayers present = layers();
  return present != nullptr ? present->layers() : std::vector<Layer>();
}

void LayeredEngine::Set(std::vector<Layer> layers) {
  SharedLayers set;
  if (!layers.empty()) set = std::make_shared<const LayerSet>(group_, std::move(layers));
  std::lock_guard lock(layers_mutex_);
  layered_ = set != nullptr;
  layers_.swap(set);
}

void LayeredEngine::Reset(std::vector<Layer> layers) {
  CancelIngestions();
  Set(std::move(layers));
}

void LayeredEngine::Store(const Layer& layer, WriteBatch& batch) {
  std::string key = LayerKey(group_, layer.id);
  if (!layer.ranges.empty()) return batch.Put(key, EncodeLayer(layer));
  batch.Delete(key);
  if (layer.id.kind == LayerKind::kRows) DropBlocks(layer.id.token, batch);
}

void LayeredEngine::Publish(std::vector<Layer> layers, WriteBatch& batch) {
  std::erase_if(layers, [](const Layer& layer) { return layer.ranges.empty(); });
  Set(std::move(layers));
  if (!layered_) return batch.Delete(LayerPinKey(group_));
  std::string pin;
  Writer(&pin).Fixed64((this->layers()->layers().front().id.at - 1).value());
  batch.Put(LayerPinKey(group_), pin);
}

void LayeredEngine::Add(Layer layer, WriteBatch& batch) {
  if (hidden().Contains(layer.id.at)) layer.ranges.clear();
  Store(layer, batch);
  std::vector<Layer> layers = CopyLayers();
  layers.push_back(std::move(layer));
  Publish(std::move(layers), batch);
}

void LayeredEngine::Shrink(const LayerId& id, const KeyRange& range, WriteBatch& batch) {
  std::vector<Layer> layers = CopyLayers();
  auto layer = std::ranges::find(layers, id, &Layer::id);
  if (layer == layers.end()) return;
  layer->ranges = Subtract(layer->ranges, range);
  Store(*layer, batch);
  Publish(std::move(layers), batch);
}

void LayeredEngine::Erase(const KeyRange& range, Timestamp below, WriteBatch& batch) {
  std::vector<Layer> layers = CopyLayers();
  bool changed = false;
  for (Layer& layer : layers) {
    if (layer.id.at >= below) break;
    std::vector<KeyRange> left = Subtract(layer.ranges, range);
    if (left == layer.ranges) continue;
    if (layer.id.kind == LayerKind::kRows) CancelIngestions();
    layer.ranges = std::move(left);
    Store(layer, batch);
    changed = true;
  }
  if (changed) Publish(std::move(layers), batch);
}

void LayeredEngine::DropLayers(const TimeInterval& interval, WriteBatch& batch) {
  std::vector<Layer> layers = CopyLayers();
  if (layers.empty()) return;
  CancelIngestions();
  for (Layer& layer : layers) {
    if (!interval.Contains(layer.id.at)) continue;
    layer.ranges.clear();
    Store(layer, batch);
  }
  Publish(std::move(layers), batch);
}

void LayeredEngine::Hide(const TimeInterval& interval) {
  std::lock_guard lock(layers_mutex_);
  hidden_ = interval;
  hides_ = !interval.empty();
}

TimeInterval LayeredEngine::hidden() const {
  if (!hides_) return {};
  std::lock_guard lock(layers_mutex_);
  return hidden_;
}

void LayeredEngine::DropBlocks(Timestamp token, WriteBatch& batch) {
  auto [lower, upper] = BlockBounds(group_, token);
  DeleteAndNote({std::move(lower), std::move(upper)}, batch);
  // An SST file can begin only at a key. Without this one, the range deletion would extend the file
  // before it over the group's versions, and its compaction would rewrite them all.
  batch.Put(SpacePrefix(group_, Space::kBlocks), "");
}

void LayeredEngine::DeleteAndNote(Extent extent, WriteBatch& batch) {
  // Beyond it the space returns with RocksDB's own compactions.
  constexpr size_t kNotedMax = 1'024;
  // All groups of the store share the base engine.
  const std::string own = SpacePrefix(group_, Space::kBlocks).substr(0, kSpacePrefixBytes - 1);
  KVD_CHECK(extent.lower.starts_with(own) && extent.upper.starts_with(own));
  batch.DeleteRange(extent.lower, extent.upper);
  if (!deleted_.empty() && deleted_.back().upper == extent.lower) {
    deleted_.back().upper = std::move(extent.upper);
  } else if (deleted_.size() < kNotedMax) {
    deleted_.push_back(std::move(extent));
  }
}

void LayeredEngine::CancelIngestions() {
  std::lock_guard lock(ingestion_mutex_);
  ++generation_;
}

absl::Status LayeredEngine::IngestRows(std::unique_ptr<Staging> addition, uint64_t generation) {
  KVD_CHECK(generation <= generation_);
  // The mutex is taken inside the guard, where no loop applies entries and could wait for it.
  return base_->IngestAddition(std::move(addition), [&](absl::FunctionRef<absl::Status()> ingest) {
    std::lock_guard lock(ingestion_mutex_);
    return generation == generation_ ? ingest() : absl::AbortedError("the layer has changed");
  });
}

std::unique_ptr<View> LayeredEngine::Snapshot() {
  if (!layered_ && !hides_) return base_->Snapshot();
  return std::make_unique<LayeredView>(base_->Snapshot(), layers(), hidden());
}

uint64_t LayeredEngine::BlockBytes(std::string_view begin, std::string_view end) const {
  SharedLayers present = layers();
  if (present == nullptr) return 0;
  uint64_t bytes = 0;
  for (const LayerSet::Rows& rows : present->rows()) {
    for (const Extent& extent : Overlapping(rows.extents, begin, end)) {
      bytes += base_->ApproximateBytes(
          BlockPosition(group_, rows.id.token, std::max<std::string_view>(begin, extent.lower)),
          BlockPosition(group_, rows.id.token, std::min<std::string_view>(end, extent.upper)));
    }
  }
  return bytes;
}

uint64_t LayeredEngine::ApproximateBytes(std::string_view begin, std::string_view end) const {
  return base_->ApproximateBytes(begin, end) + BlockBytes(begin, end);
}

uint64_t LayeredEngine::RawBytes(std::string_view begin, std::string_view end) const {
  uint64_t bytes = base_->RawBytes(begin, end);
  SharedLayers present = layers();
  if (present == nullptr) return bytes;
  for (const LayerSet::Rows& rows : present->rows()) {
    if (Overlapping(rows.extents, begin, end).empty()) continue;
    // One block stands for all: the result only guides the size of a job's input splits.
    double expansion = BlockExpansionAt(*base_, BlockPosition(group_, rows.id.token, begin));
    return bytes + static_cast<uint64_t>(expansion * static_cast<double>(BlockBytes(begin, end)));
  }
  return bytes;
}

absl::StatusOr<Timestamp> DurableLayerPin(const Engine& engine, GroupId group) {
  auto bytes = engine.GetPersisted(LayerPinKey(group));
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return kTimestampMax;
  Reader reader(**bytes);
  Timestamp pin(reader.Fixed64());
  if (!reader.Done()) return absl::DataLossError("the pin of the layers is malformed");
  return pin;
}

}  // namespace kvd::storage
