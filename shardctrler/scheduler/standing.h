// Which stores and groups can be relied upon now: nothing is sent to a group that could not commit
// it, nor counted on a store that does not answer. Pure.
#pragma once

#include "absl/container/flat_hash_set.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

class Standing {
 public:
  // `state` outlives it.
  Standing(const State& state, const View& view);

  // It was heard of within kSilentAfter, and is not gone.
  bool Answers(StoreId store) const { return !away_.contains(store); }
  // It answers, and its disk has room.
  bool HasRoom(StoreId store) const { return Answers(store) && !full_.contains(store); }

  // Most of the group's replicas are on stores that answer. False if there is no such group.
  bool HasMajority(GroupId group) const;
  // Shards may move there: most of its replicas have room too, it is not being restarted, and it is
  // not the group of etcd's keyspace.
  bool TakesShards(GroupId group) const;
  // Whether the operation can go on: no group that it needs is without a majority.
  bool CanGoOn(const Operation& operation) const;
  // Whether data may be copied from or to the group for balance: no store is being replaced, and no
  // replica of the group is missing, lagging or changing.
  bool MayBalance(GroupId group) const;

 private:
  bool IsRestarting(const Group& group) const;

  const State& state_;
  const ClusterLoad* const load_;  // may be null
  bool repairing_ = false;
  absl::flat_hash_set<StoreId> late_;
  absl::flat_hash_set<StoreId> away_;
  absl::flat_hash_set<StoreId> full_;
};

}  // namespace kvd::shardctrler
