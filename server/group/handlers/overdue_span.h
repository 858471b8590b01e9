// The span of the keys whose expiry is overdue, while a leader works through a backlog of due keys.
// The hints are ordered by time, so the span is collected in steps, ahead of the deletions.
#pragma once

#include <optional>
#include <string>

#include "proto/foundation/runtime/disk_reader.h"
#include "proto/types/key_range.h"
#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class OverdueSpan {
 public:
  // False only if no key of the range was due at `due_ms`, on the expiry clock. Each call examines
  // a bounded number of further hints. `due_ms` must not fall between two calls of Clear.
  bool MayOverlap(ReplicaState& replica, const KeyRange& range, uint64_t due_ms);
  // Call when there is no backlog.
  void Clear() {
    next_.clear();
    span_.reset();
  }

 private:
  // Returns whether all hints below the name `end` have been examined.
  bool Extend(ReplicaState& replica, const std::string& end);

  std::string next_;  // the name of the first hint that has not been examined
  std::optional<KeyRange> span_;
  LookUp look_up_;
};

}  // namespace kvd::shard
