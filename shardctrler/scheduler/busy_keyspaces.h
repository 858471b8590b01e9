// Spreads busy etcd keyspaces over the stores. Ordinary groups exchange shards until their loads
// are equal, so counting them is enough. A keyspace cannot split, and many are idle, so the busy
// ones are counted separately. Pure.
#pragma once

#include <optional>
#include <set>

#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

// The groups of the keyspaces with a load near that of the busiest one; none unless there are two.
std::set<GroupId> BusyKeyspaces(const State& state, const View& view);

class BusyReplicaBalancer {
 public:
  // A replica change. It copies a whole keyspace, so the imbalance must have lasted for the
  // cooldown of shard moves.
  std::optional<Operation> Next(const State& state, const View& view, MonotonicTime now);

 private:
  std::optional<MonotonicTime> unbalanced_since_;
};

}  // namespace kvd::shardctrler
