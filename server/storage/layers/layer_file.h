// Writes the first rows of a layer to an SST file and ingests it. Runs on a worker.
#pragma once

#include <memory>

#include "server/storage/layers/layer_limits.h"
#include "server/storage/layers/layered_engine.h"
#include "server/storage/layers/rows_iterator.h"

namespace kvd::storage {

class LayerFile {
 public:
  // Call it on the group's loop. `rows` belongs to `layers`, the engine's present layers.
  LayerFile(std::shared_ptr<LayeredEngine> engine, SharedLayers layers, const LayerSet::Rows* rows,
            const LayerLimits& limits);

  // Does a part of the work. False when result() is final.
  bool Step();
  // The range whose rows are now stored versions. ABORTED if the layer has changed meanwhile.
  const absl::StatusOr<KeyRange>& result() const { return result_; }
  uint64_t generation() const { return generation_; }

 private:
  absl::Status Begin();
  absl::Status Fill();
  absl::Status Ingest();

  const std::shared_ptr<LayeredEngine> engine_;
  const SharedLayers layers_;
  const LayerSet::Rows& rows_;
  const LayerLimits limits_;
  const uint64_t generation_;
  std::unique_ptr<RowsIterator> it_;
  std::unique_ptr<Staging> file_;
  uint64_t bytes_ = 0;
  absl::StatusOr<KeyRange> result_;
};

}  // namespace kvd::storage
