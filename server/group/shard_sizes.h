// Measures a leader's shards, and finds the keys at which to split them.
#pragma once

#include <string>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class ShardSizes {
 public:
  explicit ShardSizes(ReplicaState* replica) : replica_(*replica) {}

  // Measures some of the shards; the next call continues with others.
  void Measure();
  // A key that divides the shard into halves of about the same size; empty: there is none.
  // UNAVAILABLE while the sizes are being read from disk.
  absl::StatusOr<std::string> MiddleOf(const ShardDescriptor& shard) const;

 private:
  absl::StatusOr<std::string> FindMiddle(const ShardDescriptor& shard) const;

  ReplicaState& replica_;
  MonotonicTime next_roll_ = kLongAgo;
  std::string measured_;  // the start key of the last shard measured in this pass
  LookUp size_look_up_;
  mutable LookUp middle_look_up_;
};

}  // namespace kvd::shard
