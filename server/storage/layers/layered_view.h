// Reads that show a replica's layers as ordinary versions.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/storage/layers/layer_set.h"

namespace kvd::storage {

// Null: there are no layers.
using SharedLayers = std::shared_ptr<const LayerSet>;

// `base` must have the blocks of `layers`, and outlive the iterator.
std::unique_ptr<Iterator> NewLayeredIterator(const View& base, const SharedLayers& layers,
                                             const IterateOptions& options);
absl::StatusOr<std::optional<std::string>> GetLayered(const View& base, const SharedLayers& layers,
                                                      std::string_view key);

// A snapshot of an engine with the layers of the same moment.
class LayeredView final : public View {
 public:
  LayeredView(std::unique_ptr<View> base, SharedLayers layers)
      : base_(std::move(base)), layers_(std::move(layers)) {}

  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override {
    return NewLayeredIterator(*base_, layers_, options);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return GetLayered(*base_, layers_, key);
  }

 private:
  const std::unique_ptr<View> base_;
  const SharedLayers layers_;
};

}  // namespace kvd::storage
