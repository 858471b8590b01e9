// Gives etcd's keyspace a group of its own: its keys become one shard, which moves to an empty
// group. Pure.
#pragma once

#include <optional>

#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

// The next operation; none while one is under way. Requires: state.lacks_etcd_group().
std::optional<Operation> NextForEtcdGroup(const State& state, const View& view);

}  // namespace kvd::shardctrler
