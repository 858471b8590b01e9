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
    std::string reason = absl::StrCat("disk: the disk of store ", from.value(), " is nearly full");
    if (bytes == 0 || MoveAway(id, from, std::move(reason))) return;
  }
}

void Replicas::ReplaceStragglers() {
  if (load_ == nullptr) return;
  for (const auto& [group, store] : load_->Stragglers()) {
    if (left_ == 0) return;
    MoveAway(group, store,
             absl::StrCat("repair: the replica on store ", store.value(), " cannot keep up"));
  }
}

bool Replicas::MoveAway(GroupId id, StoreId from, std::string reason) {
  const Group* group = state_.FindGroup(id);
  if (group == nullptr || !IsFree(id, *group) || !placement_.HasQuorum(*group)) return false;
  auto here = std::ranges::find(group->replicas, from, &Replica::store);
  std::vector<StoreId> others = StoresOf(*group), excluded = {from};
  std::erase(others, from);
  auto to = placement_.Best(others, excluded);
  for (; to && !HasRoomFor(id, *to); to = placement_.Best(others, excluded))
    excluded.push_back(*to);
  if (!to || here == group->replicas.end()) return false;
  Change(id, {*to}, {*here}, std::move(reason));
  return true;
}

}  // namespace kvd::shardctrler
