// Gives each etcd keyspace a group of its own, and retires the groups of deleted ones. Pure.
#pragma once

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

// FAILED_PRECONDITION if a new group would lack a majority of the replicas that it should have.
absl::Status CheckStoresForKeyspace(const State& state, const View& view);

// The range of the keyspace that gets a group next, if one can.
std::optional<KeyRange> NextKeyspaceRange(const State& state, const View& view);

// The next operation that makes the range one shard and moves it to an empty group; none while one
// is in progress.
std::optional<Operation> NextForEtcdGroup(const State& state, const View& view,
                                          const KeyRange& range);

// Moves the ranges of released keyspaces to ordinary groups, and then retires their groups.
std::vector<Operation> RetireEtcdGroups(const State& state, const View& view);

// The total size and load of the groups that hold no keyspace.
Amounts OrdinaryAmounts(const State& state, const ClusterLoad& load);

}  // namespace kvd::shardctrler
