#include "server/group/layer_maintenance.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/runtime/loop_worker.h"
#include "server/storage/layers/layer_file.h"

namespace kvd::shard {
namespace {

using storage::Layer;
using storage::LayerKind;

// Between two steps the loop serves requests.
constexpr Duration kLayerStepPause = milliseconds(2);
constexpr Duration kFullDiskPause = std::chrono::seconds(5);

}  // namespace

bool LayerMaintenance::CanWrite() const {
  return replica_.attached && replica_.EngineIsCurrent() && !replica_.engine->WouldStall();
}

void LayerMaintenance::Run() {
  if (ingesting_ || !CanWrite()) return;
  if (ingested_) return FinishFile();
  storage::SharedLayers layers = replica_.engine->layers();
  if (layers == nullptr) {
    large_.clear();
    return CompactDeleted();
  }
  absl::Status status;
  bool whole = look_up_.Try(
      replica_.loop_disk, [&] { status = Step(layers); }, [this] { Run(); });
  if (!whole) return;
  if (!status.ok()) return replica_.Unread(status);
  // Step has found nothing to do on the loop.
  if (replica_.engine->layers() == layers) IngestFile(layers);
}

// A tombstone is examined before the rows of its change are stored, so that a replacement of an
// empty range leaves none.
absl::Status LayerMaintenance::Step(const storage::SharedLayers& layers) {
  auto tombstone = std::ranges::find(layers->layers(), LayerKind::kTombstone,
                                     [](const Layer& layer) { return layer.id.kind; });
  if (tombstone != layers->layers().end() && tombstone->id.at <= replica_.meta.safe_point)
    return Purge(*tombstone);
  if (const Layer* small = TombstoneToExpand(*layers)) return Expand(*small);
  for (const storage::LayerSet::Rows& rows : layers->rows()) {
    if (!large_.contains(rows.id)) return TakeRows(rows);
  }
  return absl::OkStatus();
}

const Layer* LayerMaintenance::TombstoneToExpand(const storage::LayerSet& layers) {
  if (replica_.disk->state() != DiskState::kOk) return nullptr;
  const Layer* newest = nullptr;
  bool too_many = layers.layers().size() - layers.rows().size() > limits().tombstones;
  for (const Layer& layer : layers.layers()) {
    if (layer.id.kind != LayerKind::kTombstone || layers.HasOlderRows(layer)) continue;
    // The newest is likely to hide the least live data.
    if (too_many) newest = &layer;
    if (large_.contains(layer.id)) continue;
    uint64_t bytes = 0;
    for (const KeyRange& range : layer.ranges) {
      auto [begin, end] = storage::VersionBounds(replica_.group, range);
      bytes += replica_.engine->base().ApproximateBytes(begin, end);
    }
    if (bytes < limits().expanded_bytes || Attempt::HasMissed()) return &layer;
    large_.insert(layer.id);
  }
  return newest;
}

absl::Status LayerMaintenance::Complete(const storage::LayerId& id, const KeyRange& range,
                                        storage::WriteBatch& batch) {
  replica_.engine->Shrink(id, range, batch);
  replica_.NoteResized(range);
  // A layer may have contained deletes.
  replica_.sweeper.NoteDeath(id.at);
  absl::Status written = replica_.engine->Write(batch);
  if (!written.ok()) {
    (void)replica_.Halt(written);
    return absl::OkStatus();
  }
  timer_ = replica_.loop->After(kLayerStepPause, [this] { Run(); });
  return absl::OkStatus();
}

absl::Status LayerMaintenance::Purge(const Layer& tombstone) {
  auto batch = replica_.engine->NewBatch();
  auto purged = storage::PurgeHidden(*replica_.engine, tombstone, limits(), *batch);
  if (!purged.ok() || Attempt::HasMissed()) return purged.status();
  replica_.engine->Erase(purged->range, tombstone.id.at, *batch);
  if (purged->hidden) replica_.engine->DeleteAndNote(*purged->hidden, *batch);
  return Complete(tombstone.id, purged->range, *batch);
}

absl::Status LayerMaintenance::Expand(const Layer& tombstone) {
  auto batch = replica_.engine->NewBatch();
  auto expanded = storage::ExpandTombstone(*replica_.engine, tombstone, limits(), *batch);
  if (!expanded.ok() || Attempt::HasMissed()) return expanded.status();
  return Complete(tombstone.id, *expanded, *batch);
}

absl::Status LayerMaintenance::TakeRows(const storage::LayerSet::Rows& rows) {
  auto batch = replica_.engine->NewBatch();
  auto written = storage::WriteRows(*replica_.engine, rows, limits(), *batch);
  if (!written.ok() || Attempt::HasMissed()) return written.status();
  if (written->has_value()) return Complete(rows.id, **written, *batch);
  large_.insert(rows.id);
  return absl::OkStatus();
}

void LayerMaintenance::IngestFile(const storage::SharedLayers& layers) {
  bool room = replica_.disk->state() == DiskState::kOk && replica_.loop->Now() >= next_file_;
  if (layers->rows().empty() || !room) return CompactDeleted();
  const storage::LayerSet::Rows* rows = &layers->rows().front();
  auto file = std::make_shared<storage::LayerFile>(replica_.shared_engine, layers, rows, limits());
  ingesting_ = true;
  std::optional<MayWaitForDisk> may_wait;
  if (replica_.options.layer_worker == nullptr) may_wait.emplace();
  LoopWorker(replica_.loop, replica_.options.layer_worker)
      .Run([file] { return file->Step(); }, replica_.lifetime.Bind([this, file, id = rows->id] {
        ingesting_ = false;
        const absl::StatusOr<KeyRange>& range = file->result();
        if (!replica_.attached || file->generation() != replica_.engine->generation()) return;
        if (range.ok()) {
          ingested_ = Ingested{id, *range, file->generation()};
          return Run();
        }
        next_file_ = replica_.loop->Now() + kFullDiskPause;
        if (!absl::IsResourceExhausted(range.status())) replica_.Unread(range.status());
      }));
}

void LayerMaintenance::FinishFile() {
  Ingested ingested = *std::exchange(ingested_, std::nullopt);
  if (ingested.generation != replica_.engine->generation()) return;
  (void)Complete(ingested.id, ingested.range, *replica_.engine->NewBatch());
}

void LayerMaintenance::CompactDeleted() {
  if (!replica_.engine->has_deleted()) return;
  std::optional<MayWaitForDisk> may_wait;
  if (replica_.options.layer_worker == nullptr) may_wait.emplace();
  auto compact = [engine = replica_.shared_engine, extents = replica_.engine->TakeDeleted(),
                  bytes_min = limits().compacted_bytes]() mutable {
    const storage::Extent& extent = extents.back();
    // After a failure the space returns with RocksDB's own compactions.
    if (engine->base().ApproximateBytes(extent.lower, extent.upper) >= bytes_min)
      (void)engine->Compact(extent.lower, extent.upper);
    extents.pop_back();
    return !extents.empty();
  };
  LoopWorker(replica_.loop, replica_.options.layer_worker).Run(std::move(compact), [] {});
}

}  // namespace kvd::shard
