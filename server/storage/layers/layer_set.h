// The layers of one replica, indexed by engine key. Immutable and thread-safe.
#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/storage/engine/engine.h"
#include "server/storage/layers/layer.h"

namespace kvd::storage {

// Engine keys in [lower, upper).
struct Extent {
  std::string lower;
  std::string upper;
};

class LayerSet {
 public:
  // A layer of rows and the extents of its ranges.
  struct Rows : Layer {
    std::vector<Extent> extents;
  };
  // A maximal extent in which the same range tombstones apply.
  struct Fragment : Extent {
    std::vector<Timestamp> tombstones;  // ascending, not empty
  };

  LayerSet(GroupId group, std::vector<Layer> layers);
  // DATA_LOSS if a record is malformed.
  static absl::StatusOr<std::vector<Layer>> Load(const View& view, GroupId group);

  GroupId group() const { return group_; }
  // Oldest first.
  const std::vector<Layer>& layers() const { return layers_; }
  const std::vector<Rows>& rows() const { return rows_; }
  // The fragments that overlap [lower, upper), in order. An empty `upper` means no bound.
  std::span<const Fragment> FragmentsIn(std::string_view lower, std::string_view upper) const;
  // Whether an older layer has rows in the first range of `layer`.
  bool HasOlderRows(const Layer& layer) const;

 private:
  void IndexTombstones();

  const GroupId group_;
  std::vector<Layer> layers_;
  std::vector<Rows> rows_;
  std::vector<Fragment> fragments_;
};

// The extents that overlap [lower, upper). Requires: they are disjoint and in order.
template <class E>
std::span<const E> Overlapping(const std::vector<E>& extents, std::string_view lower,
                               std::string_view upper) {
  auto first = std::partition_point(extents.begin(), extents.end(),
                                    [lower](const E& e) { return e.upper <= lower; });
  auto last = std::partition_point(
      first, extents.end(), [upper](const E& e) { return upper.empty() || e.lower < upper; });
  return {first, last};
}

}  // namespace kvd::storage
