// Moves replicas of one group off a common host, as after a store has moved or a host was added.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/replica_round.h"

namespace kvd::shardctrler {

void Replicas::SpreadOverHosts() {
  for (StoreId from : placement_.OnSharedHosts()) {
    for (GroupId id : state_.group_table().On(from)) {
      if (left_ == 0) return;
      SpreadOne(id, from);
    }
  }
}

void Replicas::SpreadOne(GroupId id, StoreId from) {
  const Group& group = *state_.FindGroup(id);
  std::vector<StoreId> others = StoresOf(group);
  std::erase(others, from);
  const Placement::Crowding now = placement_.CrowdingOf(from, others);
  if (now.host == 0 || !IsFree(id, group) || !standing_.MayBalance(id)) return;
  const std::optional<StoreId> best = placement_.Best(others, {from});
  if (!best || placement_.IsSaturated(*best) || !HasRoomFor(id, *best)) return;
  // A replica that has left a slow store must not return to it.
  if (load_ != nullptr && load_->IsSlow(*best)) return;
  const Placement::Crowding then = placement_.CrowdingOf(*best, others);
  if (then.host >= now.host || then.zone > now.zone) return;
  Change(id, {*best}, {*std::ranges::find(group.replicas, from, &Replica::store)},
         absl::StrCat("spread: store ", from.value(), " shares its host with another replica"));
}

}  // namespace kvd::shardctrler
