#include "server/storage/layers/layer_file.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::storage {

LayerFile::LayerFile(std::shared_ptr<LayeredEngine> engine, SharedLayers layers,
                     const LayerSet::Rows* rows, const LayerLimits& limits)
    : engine_(std::move(engine)),
      layers_(std::move(layers)),
      rows_(*rows),
      limits_(limits),
      generation_(engine_->generation()) {
  // Only `layers_` keeps the rows alive while the loop changes the layers.
  KVD_CHECK(std::ranges::any_of(layers_->rows(), [rows](const auto& own) { return &own == rows; }));
}

bool LayerFile::Step() {
  KVD_CHECK(!result_.ok());
  absl::Status status;
  if (engine_->generation() != generation_) {
    status = absl::AbortedError("the layer has changed");
  } else if (it_ == nullptr) {
    status = Begin();
  } else if (it_->Valid() && bytes_ < limits_.file_bytes) {
    status = Fill();
  } else {
    status = Ingest();
  }
  if (status.ok() && !result_.ok()) return true;
  if (!status.ok()) result_ = status;
  // Dropping them removes files, which is no work for the loop.
  it_ = nullptr;
  file_ = nullptr;
  return false;
}

// An ingested file is durable at once. Unless the commit is durable before, a replay of earlier log
// entries after a crash would see versions from their future.
absl::Status LayerFile::Begin() {
  auto record = engine_->GetPersisted(LayerKey(engine_->group(), rows_.id));
  if (!record.ok()) return record.status();
  absl::Status flushed = record->has_value() ? absl::OkStatus() : engine_->Flush();
  if (!flushed.ok()) return flushed;
  auto file = engine_->NewAddition();
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  it_ = std::make_unique<RowsIterator>(engine_->base(), engine_->group(), &rows_,
                                       IterateOptions{.fill_cache = false});
  it_->Seek("");
  return it_->status();
}

absl::Status LayerFile::Fill() {
  uint64_t end = std::min(bytes_ + limits_.step_bytes, limits_.file_bytes);
  for (; it_->Valid() && bytes_ < end; it_->Next()) {
    absl::Status put = file_->Put(it_->key(), it_->value());
    if (!put.ok()) return put;
    bytes_ += it_->key().size() + it_->value().size();
  }
  return it_->status();
}

absl::Status LayerFile::Ingest() {
  if (bytes_ != 0) {
    absl::Status status = file_->Finish();
    if (status.ok()) status = engine_->IngestRows(std::move(file_), generation_);
    if (!status.ok()) return status;
  }
  result_ = KeyRange{"", std::string(it_->Valid() ? it_->user_key() : "")};
  return absl::OkStatus();
}

}  // namespace kvd::storage
