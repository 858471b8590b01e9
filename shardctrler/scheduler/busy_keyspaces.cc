#include "shardctrler/scheduler/busy_keyspaces.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "shardctrler/scheduler/placement.h"

namespace kvd::shardctrler {
namespace {

// Whether `to` has free space, and the move keeps the replicas in as many zones and on as many
// hosts.
bool MayReplace(const State& state, const ClusterLoad& load, GroupId id, StoreId from, StoreId to) {
  auto zone = [&state](StoreId store) { return state.FindStore(store)->Label("zone"); };
  auto host = [&state](StoreId store) { return state.FindStore(store)->Host(); };
  for (const Replica& replica : state.FindGroup(id)->replicas) {
    if (replica.store == to || (zone(to) != zone(from) && zone(to) == zone(replica.store)) ||
        (host(to) != host(from) && host(to) == host(replica.store)))
      return false;
  }
  const StoreReport* report = load.Find(to);
  return report != nullptr && !load.IsSlow(to) &&
         (report->disk_size == 0 || report->disk_free > 3 * load.Of(id).bytes);
}

std::optional<Operation> BestBusyMove(const State& state, const View& view) {
  std::set<GroupId> busy = BusyKeyspaces(state, view);
  if (busy.empty() || state.settings()[Setting::kAutoBalance] == 0) return std::nullopt;
  Placement placement(state, view);
  std::map<StoreId, double> replicas;
  for (GroupId id : busy) {
    for (const Replica& replica : state.FindGroup(id)->replicas) ++replicas[replica.store];
  }
  auto per_core = [&](StoreId store, int more) {
    return (replicas[store] + more) / state.FindStore(store)->cores;
  };
  std::optional<Operation> best;
  double best_gain = 0;
  for (GroupId id : busy) {
    const Group& group = *state.FindGroup(id);
    auto responds = [&](const Replica& r) { return placement.Answers(r.store); };
    if (!std::all_of(group.replicas.begin(), group.replicas.end(), responds)) continue;
    for (const Replica& from : group.replicas) {
      // Removing the leader would interrupt the writes in flight. Leaders are spread separately.
      if (from.store == view.load->LeaderOf(id)) continue;
      for (StoreId to : placement.usable()) {
        double gain = per_core(from.store, 0) - per_core(to, 1);
        if (gain <= best_gain || !MayReplace(state, *view.load, id, from.store, to)) continue;
        best_gain = gain;
        best = Operation{.kind = OperationKind::kChangeReplicas,
                         .reason = absl::StrCat("balance: store ", from.store.value(),
                                                " has more busy keyspaces than store ", to.value()),
                         .group = id,
                         .added = {{ReplicaId(), to}},
                         .removed = {from.id}};
      }
    }
  }
  return best;
}

}  // namespace

std::set<GroupId> BusyKeyspaces(const State& state, const View& view) {
  constexpr double kRequestsPerSecondMin = 50;
  constexpr double kShareOfBusiestMin = 1.0 / 8;
  if (view.load == nullptr) return {};
  std::set<GroupId> busy = state.etcd_groups();
  double threshold = kRequestsPerSecondMin;
  for (GroupId id : busy)
    threshold = std::max(threshold, kShareOfBusiestMin * view.load->Of(id).load);
  std::erase_if(busy, [&](GroupId id) { return view.load->Of(id).load < threshold; });
  if (busy.size() < 2) busy.clear();
  return busy;
}

std::optional<Operation> BusyReplicaBalancer::Next(const State& state, const View& view,
                                                   MonotonicTime now) {
  std::optional<Operation> move = BestBusyMove(state, view);
  if (!move) {
    unbalanced_since_.reset();
    return std::nullopt;
  }
  MonotonicTime since = unbalanced_since_.emplace(unbalanced_since_.value_or(now));
  if (now < since + std::chrono::seconds(state.settings()[Setting::kShardDwellSeconds]))
    return std::nullopt;
  for (const auto& [id, o] : state.operations()) {
    if (IsOpen(o.phase) && o.kind == OperationKind::kChangeReplicas) return std::nullopt;
  }
  return move;
}

}  // namespace kvd::shardctrler
