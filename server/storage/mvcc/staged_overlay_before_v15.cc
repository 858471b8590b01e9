#include "server/storage/mvcc/staged_overlay_before_v15.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::storage {

StagedOverlay::StagedOverlay(std::vector<StagedOutput> outputs) {
  for (size_t i = 1; i < outputs.size(); ++i) {
    const KeyRange& before = outputs[i - 1].range;
    KVD_CHECK(!before.end.empty() && before.end <= outputs[i].range.start);
  }
  if (outputs.empty()) return;
  outputs_ = std::make_shared<const std::vector<StagedOutput>>(std::move(outputs));
}

const StagedOutput* StagedOverlay::Find(std::string_view key, Timestamp at) const {
  if (empty()) return nullptr;
  auto it = std::upper_bound(
      outputs_->begin(), outputs_->end(), key,
      [](std::string_view k, const StagedOutput& output) { return k < output.range.start; });
  if (it == outputs_->begin()) return nullptr;
  const StagedOutput& output = *std::prev(it);
  return output.range.Contains(key) && at >= output.at ? &output : nullptr;
}

std::vector<StagedOverlay::Piece> StagedOverlay::Cut(const KeyRange& range, Timestamp at) const {
  std::vector<Piece> pieces;
  KeyRange left = range;
  for (size_t i = 0; !empty() && i < outputs_->size() && !left.Empty(); ++i) {
    const StagedOutput& output = (*outputs_)[i];
    if (at < output.at || !output.range.Overlaps(left)) continue;
    if (left.start < output.range.start) {
      pieces.push_back({{left.start, output.range.start}, nullptr});
      left.start = output.range.start;
    }
    bool all = output.range.end.empty() || (!left.end.empty() && left.end <= output.range.end);
    pieces.push_back({{left.start, all ? left.end : output.range.end}, &output});
    if (all) return pieces;
    left.start = output.range.end;
  }
  pieces.push_back({left, nullptr});
  return pieces;
}

}  // namespace kvd::storage
