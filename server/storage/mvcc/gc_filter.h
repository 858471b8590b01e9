// Decides, in one pass over a group's versions in engine order, which ones nobody may ask for any
// more. Keeps every version above the safe point and, per key, the newest at or below it. If that
// one is a tombstone or expired it goes too, but only when the pass sees every level of the tree:
// else an older version below could come back to life. Pure; one filter per pass.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "server/storage/mvcc/time_interval.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {

// Whether a version that is its key's newest at or below the safe point says that there is no
// value.
inline bool IsDead(const Version& version, Timestamp safe_point) {
  return version.kind == VersionKind::kTombstone ||
         (version.kind == VersionKind::kValue && version.IsExpiredAt(safe_point));
}

class GcFilter {
 public:
  using Bound = std::function<Timestamp(GroupId)>;
  using Intervals = std::function<std::vector<TimeInterval>(GroupId)>;

  // `safe_point(group)` must be the durable one: a replay after a crash must see what this pass
  // saw. A dead version above `layer_pin(group)` is kept, because it may hide a row of a layer.
  // A version in an interval of `discarded(group)` makes no older one obsolete, because it may be
  // hidden, or deleted in a file outside this pass.
  GcFilter(Bound safe_point, bool sees_all_levels, Bound layer_pin = {}, Intervals discarded = {})
      : safe_point_(std::move(safe_point)),
        layer_pin_(std::move(layer_pin)),
        discarded_(std::move(discarded)),
        sees_all_levels_(sees_all_levels) {}

  // Called with rising keys. True: the pair is dropped.
  bool Drops(std::string_view engine_key, std::string_view value);

 private:
  Bound safe_point_;
  Bound layer_pin_;
  Intervals discarded_;
  const bool sees_all_levels_;
  GroupId group_;
  Timestamp group_safe_point_;
  Timestamp group_pin_ = kTimestampMax;
  std::vector<TimeInterval> group_discarded_;
  std::string prefix_;        // of the key now passing
  bool newest_seen_ = false;  // its newest version at or below the safe point has passed
};

}  // namespace kvd::storage
