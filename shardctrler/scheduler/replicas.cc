#include <algorithm>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/group_count.h"
#include "shardctrler/scheduler/replica_round.h"

namespace kvd::shardctrler {

std::vector<Operation> Replicas::Run() {
  Repair();
  ReplaceStragglers();
  RelieveStores();
  CreateGroups();
  if (state_.settings()[Setting::kAutoBalance] != 0) {
    SpreadOverHosts();
    BalanceStores();
  }
  return std::move(operations_);
}

size_t Replicas::VotersWanted(GroupId id, size_t stores) const {
  uint64_t wanted =
      id == kControllerGroup ? ControllerVoters(state_) : state_.settings()[Setting::kReplicas];
  return VotersFor(wanted, stores);
}

void Replicas::Change(GroupId id, const std::vector<StoreId>& added,
                      const std::vector<Replica>& removed, std::string reason) {
  Operation o;
  o.kind = OperationKind::kChangeReplicas;
  o.group = id;
  o.reason = std::move(reason);
  for (StoreId store : added) {
    o.added.push_back({ReplicaId(), store});
    placement_.Add(store);
    placement_.AddCopy(id, store);
  }
  for (const Replica& r : removed) {
    o.removed.push_back(r.id);
    placement_.Remove(r.store);
  }
  operations_.push_back(std::move(o));
  changing_.insert(id);
  --left_;
}

// While stores are silent a new group would have fewer replicas than it should, and shards moved
// there would rest on them.
void Replicas::CreateGroups() {
  uint64_t asked = state_.settings()[Setting::kReplicas];
  if (placement_.usable().size() < VotersFor(asked, placement_.staying())) return;
  uint64_t cores = 0;
  for (StoreId id : placement_.usable()) cores += state_.FindStore(id)->cores;
  uint64_t wanted = DataGroupsWanted(state_, cores, VolumeOf(state_, load_));
  uint64_t there = DataGroups(state_);
  size_t replicas = VotersFor(asked, placement_.usable().size());
  for (; there < wanted && left_ > 0 && replicas > 0; ++there) {
    Operation o;
    o.kind = OperationKind::kCreateGroup;
    o.reason = absl::StrCat("growth: ", there, " of ", wanted, " groups");
    for (StoreId store : placement_.PlaceGroup(replicas, there))
      o.added.push_back({ReplicaId(), store});
    operations_.push_back(std::move(o));
    --left_;
  }
}

size_t ControllerVoters(const State& state) {
  std::map<std::string, size_t> hosts, zones;
  for (const auto& [id, store] : state.stores()) {
    if (store.state != StoreState::kServing) continue;
    ++hosts[std::string(store.Host())];
    ++zones[std::string(store.Label("zone"))];
  }
  // Whether three voters would outlast the loss of any one domain, and five would not.
  auto prefers_three = [](const std::map<std::string, size_t>& domains) {
    size_t placeable = 0;  // with at most two in each domain
    for (const auto& [name, stores] : domains) placeable += std::min<size_t>(stores, 2);
    return domains.size() >= 3 && !domains.contains("") && placeable < 5;
  };
  return prefers_three(hosts) || prefers_three(zones) ? 3 : 5;
}

size_t VotersFor(size_t wanted, size_t stores) {
  size_t most = std::min(wanted, stores);
  return most == 0 ? 0 : most - (most % 2 == 0 ? 1 : 0);
}

std::vector<Operation> PlaceReplicas(const State& state, const View& view, size_t most) {
  return Replicas(state, view, most).Run();
}

std::vector<StoreId> StoresForGroup(const State& state, const View& view) {
  Placement placement(state, view);
  size_t replicas = VotersFor(state.settings()[Setting::kReplicas], placement.usable().size());
  return placement.PlaceGroup(replicas, state.groups().size());
}

std::vector<OperationId> Hopeless(const State& state, const View& view) {
  std::vector<OperationId> found;
  std::optional<Placement> placement;  // made only where something waits
  for (const auto& [id, o] : state.operations()) {
    bool waits =
        o.phase == Phase::kRunning && (o.kind == OperationKind::kChangeReplicas ||
                                       (o.kind == OperationKind::kCreateGroup && !o.shard));
    if (!waits) continue;
    if (!placement) placement.emplace(state, view);
    bool hopeless = std::any_of(o.added.begin(), o.added.end(),
                                [&](const Replica& r) { return !placement->IsUsable(r.store); });
    // Stores that it counts on were there when it began.
    if (o.kind == OperationKind::kChangeReplicas && !o.removed.empty()) {
      hopeless =
          hopeless || !placement->LeavesEnough(*state.FindGroup(o.group), o.added, o.removed);
    }
    if (hopeless) found.push_back(id);
  }
  return found;
}

}  // namespace kvd::shardctrler
