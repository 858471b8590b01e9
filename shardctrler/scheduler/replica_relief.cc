#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/replica_round.h"

namespace kvd::shardctrler {

// What is copied to a disk comes to a quarter more until it is compacted.
bool Replicas::HasRoomFor(GroupId group, StoreId store) const {
  const StoreReport* report = load_ == nullptr ? nullptr : load_->Find(store);
  if (report == nullptr || report->disk_size == 0) return true;  // not known
  uint64_t bytes = load_->Of(group).bytes;
  return load_->Knows(state_, group) && !report->disk_low && report->disk_free > bytes + bytes / 4;
}

// A store whose disk stays short of room gives one replica to a store that has the room, and
// another one if the disk is still short a minute later.
void Replicas::RelieveStores() {
  auto is_full = [this](const auto& item) { return load_->IsFull(item.first); };
  const auto& stores = state_.stores();
  if (load_ == nullptr || std::none_of(stores.begin(), stores.end(), is_full)) return;
  std::set<ReplicaId> leaving;
  for (const auto& [id, o] : state_.operations()) {
    if (IsOpen(o.phase)) leaving.insert(o.removed.begin(), o.removed.end());
  }
  for (const auto& [id, store] : state_.stores()) {
    if (left_ == 0) return;
    if (store.state != StoreState::kServing || !load_->IsFull(id)) continue;
    bool relieved = false;
    for (GroupId group : state_.group_table().On(id)) {
      for (const Replica& r : state_.FindGroup(group)->replicas)
        relieved = relieved || (r.store == id && leaving.contains(r.id));
    }
    if (!relieved) RelieveOne(id);
  }
}

// The replica that takes most makes most room; one without data makes none.
void Replicas::RelieveOne(StoreId from) {
  std::vector<std::pair<uint64_t, GroupId>> largest;
  for (GroupId id : state_.group_table().On(from)) largest.emplace_back(load_->Of(id).bytes, id);
  std::sort(largest.rbegin(), largest.rend());
  for (const auto& [bytes, id] : largest) {
    const Group& group = *state_.FindGroup(id);
    if (bytes == 0 || !IsFree(id, group) || !placement_.HasQuorum(group)) continue;
    std::vector<StoreId> out = StoresOf(group);
    auto to = placement_.Best(out);
    for (; to && !HasRoomFor(id, *to); to = placement_.Best(out)) out.push_back(*to);
    if (!to) continue;
    auto here = std::find_if(group.replicas.begin(), group.replicas.end(),
                             [from](const Replica& r) { return r.store == from; });
    return Change(id, {*to}, {*here},
                  absl::StrCat("disk: the disk of store ", from.value(), " is nearly full"));
  }
}

}  // namespace kvd::shardctrler
