// Finds the gaps ahead of ascending keys (key_gaps.h) in the background, on the leader.
#pragma once

#include <optional>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class GapSearch {
 public:
  explicit GapSearch(ReplicaState* replica) : replica_(*replica) {}

  // Examines the present candidates. After a read from disk, it continues by itself.
  void Run();

 private:
  // Adds the part of the range that follows its last keys.
  void Examine(KeyRange range);

  ReplicaState& replica_;
  LookUp look_up_;
  std::optional<KeyRange> candidate_;
};

}  // namespace kvd::shard
