// Bounded steps that replace a part of a layer by stored versions. Each reads the engine, writes to
// `batch`, and returns the range that it has completed. The caller then shrinks the layer by that
// range in the same batch. None changes the result of a read.
#pragma once

#include <optional>

#include "server/storage/layers/layer_limits.h"
#include "server/storage/layers/layered_engine.h"

namespace kvd::storage {

// Writes all rows of a layer. Returns nothing, and the batch must be dropped, if they are too many
// for one step.
absl::StatusOr<std::optional<KeyRange>> WriteRows(const LayeredEngine& engine,
                                                  const LayerSet::Rows& rows,
                                                  const LayerLimits& limits, WriteBatch& batch);

// Writes an ordinary tombstone for each key that a range tombstone deletes. Requires: no older
// layer has rows in its first range.
absl::StatusOr<KeyRange> ExpandTombstone(const LayeredEngine& engine, const Layer& tombstone,
                                         const LayerLimits& limits, WriteBatch& batch);

struct Purged {
  KeyRange range;
  // If set, the caller deletes these pairs: none is as new as the tombstone.
  std::optional<Extent> hidden;
};
// Removes the versions that a range tombstone hides. The caller erases older layers in the returned
// range. Requires: the safe point has reached the tombstone, and no file is being ingested.
absl::StatusOr<Purged> PurgeHidden(const LayeredEngine& engine, const Layer& tombstone,
                                   const LayerLimits& limits, WriteBatch& batch);

}  // namespace kvd::storage
