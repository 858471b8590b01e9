#include "shardctrler/scheduler/standing.h"

#include <algorithm>

#include "shardctrler/scheduler/placement.h"

namespace kvd::shardctrler {
namespace {

template <class Has>
bool Most(const Group& group, Has has) {
  auto count = std::count_if(group.replicas.begin(), group.replicas.end(),
                             [&](const Replica& r) { return has(r.store); });
  return static_cast<size_t>(count) > group.replicas.size() / 2;
}

}  // namespace

Standing::Standing(const State& state, const View& view) : state_(state), load_(view.load) {
  std::vector<uint8_t> classes = ClassesOf(state, view);
  auto next = classes.begin();
  for (const auto& [id, store] : state.stores()) {
    uint8_t is = *next++;
    if (store.state == StoreState::kGone || (is & kSilentStore) != 0) away_.insert(id);
    if ((is & kFullStore) != 0) full_.insert(id);
    if (store.state == StoreState::kGone || (is & kLateStore) != 0) late_.insert(id);
  }
  if (away_.empty()) return;
  for (const auto& [id, o] : state.operations()) {
    if (!IsOpen(o.phase) || o.kind != OperationKind::kChangeReplicas || !CanGoOn(o)) continue;
    for (const Replica& r : state.FindGroup(o.group)->replicas)
      repairing_ = repairing_ || !Answers(r.store);
  }
}

bool Standing::MayBalance(GroupId id) const {
  const Group* group = state_.FindGroup(id);
  if (repairing_ || group == nullptr || group->operation) return false;
  if (load_ != nullptr && load_->degraded().contains(id)) return false;
  return std::none_of(group->replicas.begin(), group->replicas.end(),
                      [this](const Replica& r) { return late_.contains(r.store); });
}

bool Standing::IsRestarting(const Group& group) const {
  const Operation* open = group.operation ? state_.FindOperation(group.operation) : nullptr;
  return open != nullptr && open->kind == OperationKind::kRestartGroup;
}

bool Standing::HasMajority(GroupId id) const {
  const Group* group = state_.FindGroup(id);
  if (group == nullptr) return false;
  // Mostly all stores are well.
  return away_.empty() || Most(*group, [this](StoreId s) { return Answers(s); });
}

bool Standing::TakesShards(GroupId id) const {
  const Group* group = state_.FindGroup(id);
  if (group == nullptr || IsRestarting(*group) || state_.etcd_groups().contains(id)) return false;
  return (away_.empty() && full_.empty()) || Most(*group, [this](StoreId s) { return HasRoom(s); });
}

bool Standing::CanGoOn(const Operation& o) const {
  // A group that is being made needs no majority of what it had.
  if (o.kind == OperationKind::kCreateGroup || o.kind == OperationKind::kRetireGroup ||
      o.kind == OperationKind::kRestartGroup)
    return true;
  return HasMajority(o.group) && (!o.to || HasMajority(o.to));
}

}  // namespace kvd::shardctrler
