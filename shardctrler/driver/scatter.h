// What an operator asks for: the shards of a range evenly over the groups. Pure.
#pragma once

#include "proto/types/key_range.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

struct Scattering {
  uint64_t shards = 0;  // that begin in the range
  std::vector<Operation> moves;
  uint64_t busy = 0;  // that should move, and are part of something else
};

// With as few moves as it takes, at most `most`: what is under way counts as done. Of the shards
// that go, the heaviest go to the groups that have least, so that little is left for balance to do.
// Shards of groups without a majority stay, and none goes there. Without `view.load` all shards
// weigh the same.
Scattering ScatterShards(const State& state, const View& view, const KeyRange& range, size_t most);

}  // namespace kvd::shardctrler
