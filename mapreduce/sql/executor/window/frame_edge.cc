#include "mapreduce/sql/executor/window/frame_edge.h"

#include <algorithm>

namespace kvd::sql {

int64_t FrameEdge::Find(int64_t position, const Value* row) {
  if (bound_.kind == FrameBound::Kind::kUnbounded) return is_end_ ? rows_.size() : 0;
  const int64_t inclusive = is_end_ ? 1 : 0;
  if (bound_.kind == FrameBound::Kind::kRows)
    return std::clamp<int64_t>(position + bound_.offset + inclusive, 0, rows_.size());
  while (edge_ < rows_.size() && CompareToBound(cursor_.At(edge_), row) < inclusive) ++edge_;
  return edge_;
}

void FrameEdge::Rewind() {
  cursor_.Rewind();
  edge_ = 0;
}

int FrameEdge::CompareToBound(const Value* other, const Value* row) const {
  if (bound_.kind == FrameBound::Kind::kGroups) {
    int64_t distance = rows_.PeerGroupOf(other) - rows_.PeerGroupOf(row);
    return static_cast<int>(distance > bound_.offset) - static_cast<int>(distance < bound_.offset);
  }
  const Value &key = other[bound_.key->number], &limit = row[bound_.limit->number];
  if (key.is_null() || limit.is_null()) {
    int nulls_last = static_cast<int>(key.is_null()) - static_cast<int>(limit.is_null());
    return order_.nulls_first ? -nulls_last : nulls_last;
  }
  int ascending = Compare(bound_.key->type, key, limit);
  return order_.descending ? -ascending : ascending;
}

}  // namespace kvd::sql
