#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/replica_round.h"

namespace kvd::shardctrler {

// From the fullest store to one that is emptier even afterwards. Who has nothing to give is not
// asked again: others only get fuller meanwhile.
void Replicas::BalanceStores() {
  using Fullness = std::pair<double, StoreId>;
  std::set<Fullness> fullest;
  for (StoreId id : placement_.answering()) fullest.emplace(-placement_.Fullness(id), id);
  while (!fullest.empty() && left_ > 0) {
    auto [fullness, from] = *fullest.begin();
    // Nor has anybody who is emptier; and without a store that has room nothing can go.
    std::optional<double> least = placement_.LeastFullWithOne();
    if (!least || *least >= -fullness) return;
    fullest.erase(fullest.begin());
    if (BalanceOne(from)) fullest.emplace(-placement_.Fullness(from), from);
  }
}

bool Replicas::BalanceOne(StoreId from) {
  for (GroupId id : state_.group_table().On(from)) {
    const Group& group = *state_.FindGroup(id);
    if (busy_.contains(id) || !IsFree(id, group) || !standing_.MayBalance(id)) continue;
    auto here = std::find_if(group.replicas.begin(), group.replicas.end(),
                             [from](const Replica& r) { return r.store == from; });
    std::vector<StoreId> others = StoresOf(group);
    std::erase(others, from);
    auto best = placement_.Best(others);
    if (!best || *best == from || placement_.IsSaturated(*best) || !HasRoomFor(id, *best)) continue;
    // A store that is chosen only because an emptier one is saturated would pass a replica on.
    if (placement_.HasEmptierSaturated(*best)) continue;
    if (placement_.CrowdingOf(*best, others).host > placement_.CrowdingOf(from, others).host)
      continue;
    // Else it would come back.
    if (placement_.FullnessWith(*best, 1) >= placement_.Fullness(from)) continue;
    Change(id, {*best}, {*here},
           absl::StrCat("balance: store ", from.value(), " has more replicas than store ",
                        best->value()));
    return true;
  }
  return false;
}

}  // namespace kvd::shardctrler
