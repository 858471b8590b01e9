#include "server/storage/layers/layer_set.h"

#include <map>
#include <set>
#include <utility>

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {

LayerSet::LayerSet(GroupId group, std::vector<Layer> layers)
    : group_(group), layers_(std::move(layers)) {
  std::sort(layers_.begin(), layers_.end(),
            [](const Layer& a, const Layer& b) { return a.id < b.id; });
  for (const Layer& layer : layers_) {
    if (layer.id.kind != LayerKind::kRows) continue;
    Rows& rows = rows_.emplace_back(Rows{layer, {}});
    for (const KeyRange& range : layer.ranges) {
      auto [lower, upper] = VersionBounds(group, range);
      rows.extents.push_back({std::move(lower), std::move(upper)});
    }
  }
  IndexTombstones();
}

void LayerSet::IndexTombstones() {
  struct Boundary {
    std::vector<Timestamp> starting;
    std::vector<Timestamp> ending;
  };
  std::map<std::string, Boundary> boundaries;
  for (const Layer& layer : layers_) {
    if (layer.id.kind != LayerKind::kTombstone) continue;
    for (const KeyRange& range : layer.ranges) {
      auto [lower, upper] = VersionBounds(group_, range);
      boundaries[lower].starting.push_back(layer.id.at);
      boundaries[upper].ending.push_back(layer.id.at);
    }
  }
  std::multiset<Timestamp> open;
  for (const auto& [key, boundary] : boundaries) {
    if (!open.empty()) fragments_.back().upper = key;
    for (Timestamp at : boundary.ending) open.erase(open.find(at));
    open.insert(boundary.starting.begin(), boundary.starting.end());
    if (!open.empty()) fragments_.push_back({{key, ""}, {open.begin(), open.end()}});
  }
}

std::span<const LayerSet::Fragment> LayerSet::FragmentsIn(std::string_view lower,
                                                          std::string_view upper) const {
  return Overlapping(fragments_, lower, upper);
}

bool LayerSet::HasOlderRows(const Layer& layer) const {
  auto overlaps = [&](const KeyRange& range) { return range.Overlaps(layer.ranges.front()); };
  return std::ranges::any_of(rows_, [&](const Layer& rows) {
    return rows.id.at < layer.id.at && std::ranges::any_of(rows.ranges, overlaps);
  });
}

absl::StatusOr<std::vector<Layer>> LayerSet::Load(const View& view, GroupId group) {
  std::vector<Layer> layers;
  auto it =
      view.SeekFirst({.lower = LayerPinKey(group) + '\0', .upper = PrefixEnd(LayerPinKey(group))});
  for (; it->Valid(); it->Next()) {
    std::optional<Layer> layer = DecodeLayer(it->key(), it->value());
    if (!layer) return absl::DataLossError("the record of a layer is malformed");
    layers.push_back(*std::move(layer));
  }
  if (!it->status().ok()) return it->status();
  return layers;
}

}  // namespace kvd::storage
