// Reduces the ranges of a client's request to those that groups accept: plain and not empty. Pure.
#pragma once

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::service {

inline bool HasEqualBounds(const v1::KeyRange& range) {
  return !range.end().empty() && range.start() == range.end();
}

// Applies a scan's prefix and page token. A scan of no keys becomes a probe, and a condition on no
// keys one that always holds.
absl::Status NormalizeRanges(RequestItem* item);

}  // namespace kvd::service
