// Reads that show a replica's layers as ordinary versions, and omit the stored versions of the
// hidden interval.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/storage/layers/layer_set.h"
#include "server/storage/mvcc/time_interval.h"

namespace kvd::storage {

// Null: there are no layers.
using SharedLayers = std::shared_ptr<const LayerSet>;

// `base` must have the blocks of `layers`, and outlive the iterator.
std::unique_ptr<Iterator> NewLayeredIterator(const View& base, const SharedLayers& layers,
                                             const TimeInterval& hidden,
                                             const IterateOptions& options);
absl::StatusOr<std::optional<std::string>> GetLayered(const View& base, const SharedLayers& layers,
                                                      const TimeInterval& hidden,
                                                      std::string_view key);

// A snapshot of an engine with the layers of the same moment.
class LayeredView final : public View {
 public:
  LayeredView(std::unique_ptr<View> base, SharedLayers layers, const TimeInterval& hidden)
      : base_(std::move(base)), layers_(std::move(layers)), hidden_(hidden) {}

  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override {
    return NewLayeredIterator(*base_, layers_, hidden_, options);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return GetLayered(*base_, layers_, hidden_, key);
  }

 private:
  const std::unique_ptr<View> base_;
  const SharedLayers layers_;
  const TimeInterval hidden_;
};

}  // namespace kvd::storage
