// What is being decided about replicas in one round: changes of them, and new groups. Private to
// replicas.h.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "shardctrler/scheduler/busy_keyspaces.h"
#include "shardctrler/scheduler/placement.h"
#include "shardctrler/scheduler/standing.h"

namespace kvd::shardctrler {

inline std::vector<StoreId> StoresOf(const Group& group) {
  std::vector<StoreId> stores;
  for (const Replica& r : group.replicas) stores.push_back(r.store);
  return stores;
}

class Replicas {
 public:
  Replicas(const State& state, const View& view, size_t most)
      : state_(state),
        load_(view.load),
        busy_(BusyKeyspaces(state, view)),
        standing_(state, view),
        placement_(state, view),
        left_(most) {}

  std::vector<Operation> Run();

 private:
  bool IsFree(GroupId id, const Group& group) const {
    return group.state == GroupState::kServing && !group.operation && !changing_.contains(id);
  }
  // Where so many stores can hold one.
  size_t VotersWanted(GroupId id, size_t stores) const;

  // replica_repair.cc
  std::vector<GroupId> ToRepair() const;
  void Repair();
  void RepairOne(GroupId id, const Group& group);
  void KeepUnreplaced(GroupId id, size_t left, size_t added, std::vector<Replica>* leaving) const;
  void DropSurplus(const Group& group, size_t voters, std::vector<Replica>* leaving) const;
  void KeepNeeded(const Group& group, const std::vector<StoreId>& added,
                  std::vector<Replica>* leaving) const;
  // replica_relief.cc
  void RelieveStores();
  void RelieveOne(StoreId from);
  void ReplaceStragglers();
  // False if the group cannot change now, or no other store has room.
  bool MoveAway(GroupId id, StoreId from, std::string reason);
  bool HasRoomFor(GroupId group, StoreId store) const;
  // replica_spread.cc
  void SpreadOverHosts();
  void SpreadOne(GroupId id, StoreId from);
  // replica_balance.cc
  void BalanceStores();
  bool BalanceOne(StoreId from);

  void CreateGroups();
  void Change(GroupId id, const std::vector<StoreId>& added, const std::vector<Replica>& removed,
              std::string reason);

  const State& state_;
  const ClusterLoad* const load_;  // null: nothing is known
  const std::set<GroupId> busy_;   // BusyReplicaBalancer balances these
  const Standing standing_;
  Placement placement_;
  size_t left_;  // changes that may still be begun
  std::set<GroupId> changing_;
  std::vector<Operation> operations_;
};

// Changes of replicas and new groups, at most `most`, the most urgent first.
std::vector<Operation> PlaceReplicas(const State& state, const View& view, size_t most);

}  // namespace kvd::shardctrler
