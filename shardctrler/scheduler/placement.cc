#include "shardctrler/scheduler/placement.h"

#include <algorithm>
#include <tuple>

#include "proto/foundation/runtime/random.h"

namespace kvd::shardctrler {

std::vector<uint8_t> ClassesOf(const State& state, const View& view) {
  Duration down = std::chrono::seconds(state.settings()[Setting::kStoreDownSeconds]);
  std::vector<uint8_t> classes;
  classes.reserve(state.stores().size());
  for (const auto& [id, store] : state.stores()) {
    auto told = view.silence.find(id);
    Duration silence = told == view.silence.end() ? Duration::zero() : told->second;
    bool slow = view.load != nullptr && view.load->IsSlow(id);
    const StoreReport* report = view.load == nullptr ? nullptr : view.load->Find(id);
    bool full = report != nullptr && report->disk_low;
    classes.push_back(static_cast<uint8_t>(
        (silence >= kSilentAfter ? kSilentStore : 0) | (silence >= kLateAfter ? kLateStore : 0) |
        (silence >= down ? kDownStore : 0) | (slow ? kSlowStore : 0) | (full ? kFullStore : 0)));
  }
  size_t next = 0;
  for (const auto& [id, store] : state.stores()) {
    if (view.load != nullptr && view.load->IsFull(id)) classes[next] |= kCrowdedStore;
    ++next;
  }
  return classes;
}

Placement::Placement(const State& state, const View& view)
    : state_(state),
      asked_(VotersFor(state.settings()[Setting::kReplicas], SIZE_MAX)),
      load_(view.load),
      copies_max_(state.settings()[Setting::kReplicaChangesAtOnce]) {
  std::vector<uint8_t> classes = ClassesOf(state, view);
  std::map<std::string, Zone> zones = {{"", 0}};
  absl::flat_hash_map<std::string, size_t> hosts;
  auto next = classes.begin();
  for (const auto& [id, store] : state.stores()) {
    uint8_t is = *next++;
    if (store.state == StoreState::kGone || (is & kSilentStore) != 0) silent_.insert(id);
    if (store.forced) forced_.insert(id);
    if (store.state == StoreState::kServing) ++staying_;
    Zone zone = zones.emplace(store.Label("zone"), static_cast<Zone>(zones.size())).first->second;
    const size_t host = hosts.emplace(std::string(store.Host()), hosts.size()).first->second;
    host_sizes_.resize(hosts.size());
    if (store.state != StoreState::kGone) ++host_sizes_[host];
    places_[id] = {zone, host, (is & kSlowStore) != 0, store.cores,
                   static_cast<int64_t>(state.group_table().On(id).size())};
    if (store.state != StoreState::kServing || (is & kDownStore) != 0) {
      leaving_.insert(id);
    } else if ((is & kSilentStore) == 0) {
      answering_.insert(id);
      if ((is & kFullStore) == 0) usable_.insert(id);
    }
  }
  for (StoreId id : usable_) {
    const Place& place = places_.at(id);
    orders_[{place.slow, place.zone}].emplace(FullnessWith(id, 1), id);
  }
  for (const auto& [id, o] : state.operations()) {
    if (!IsOpen(o.phase) || o.kind != OperationKind::kChangeReplicas) continue;
    for (const Replica& r : o.added) {
      Add(r.store);
      AddCopy(o.group, r.store);
    }
    for (const Replica& r : state.FindGroup(o.group)->replicas) {
      if (std::find(o.removed.begin(), o.removed.end(), r.id) != o.removed.end()) Remove(r.store);
    }
  }
}

bool Placement::LeavesEnough(const Group& group, const std::vector<Replica>& added,
                             const std::vector<ReplicaId>& removed) const {
  size_t now = 0, left = 0, voters = added.size();
  for (const Replica& r : added) left += Answers(r.store) ? 1 : 0;
  for (const Replica& r : group.replicas) {
    now += Answers(r.store) && !forced_.contains(r.store) ? 1 : 0;
    if (std::find(removed.begin(), removed.end(), r.id) != removed.end()) continue;
    ++voters;
    left += Answers(r.store) ? 1 : 0;
  }
  return 2 * left > voters && left >= std::min(asked_, now);
}

bool Placement::HasQuorum(const Group& group) const {
  size_t heard = 0;
  for (const Replica& r : group.replicas) heard += silent_.contains(r.store) ? 0 : 1;
  return heard > group.replicas.size() / 2;
}

void Placement::Count(StoreId store, int more) {
  Place& place = places_.at(store);
  Order* order = IsUsable(store) ? &orders_.at({place.slow, place.zone}) : nullptr;
  if (order != nullptr) order->erase({FullnessWith(store, 1), store});
  place.replicas += more;
  if (order != nullptr) order->emplace(FullnessWith(store, 1), store);
}

void Placement::AddCopy(GroupId group, StoreId store) {
  constexpr uint64_t kLargeBytes = 64 << 20;
  if (load_ == nullptr || load_->Of(group).bytes < kLargeBytes) return;
  if (++places_.at(store).copies >= copies_max_) saturated_.insert(store);
}

bool Placement::HasEmptierSaturated(StoreId than) const {
  return std::ranges::any_of(saturated_, [&](StoreId id) { return Fullness(id) < Fullness(than); });
}

size_t Placement::InZone(Zone zone, const std::vector<StoreId>& stores) const {
  size_t count = 0;
  for (StoreId s : stores) count += zone != 0 && places_.at(s).zone == zone ? 1 : 0;
  return count;
}

size_t Placement::OnHostOf(StoreId store, const std::vector<StoreId>& stores) const {
  const size_t host = places_.at(store).host;
  return static_cast<size_t>(
      std::ranges::count(stores, host, [this](StoreId other) { return places_.at(other).host; }));
}

Placement::Crowding Placement::CrowdingOf(StoreId store, const std::vector<StoreId>& others) const {
  return {InZone(places_.at(store).zone, others), OnHostOf(store, others)};
}

std::vector<StoreId> Placement::OnSharedHosts() const {
  std::vector<StoreId> stores;
  for (StoreId id : answering_) {
    if (host_sizes_.size() > 1 && host_sizes_[places_.at(id).host] > 1) stores.push_back(id);
  }
  return stores;
}

double Placement::FullnessWith(StoreId store, int more) const {
  const Place& place = places_.at(store);
  return static_cast<double>(place.replicas + more) / place.cores;
}

std::optional<double> Placement::LeastFullWithOne() const {
  std::optional<double> least;
  for (const auto& [alike, order] : orders_) {
    if (!order.empty() && (!least || order.begin()->first < *least)) least = order.begin()->first;
  }
  return least;
}

StoreId Placement::Worst(const std::vector<StoreId>& stores) const {
  return *std::max_element(stores.begin(), stores.end(), [&](StoreId a, StoreId b) {
    auto rank = [&](StoreId id) {
      const Place& place = places_.at(id);
      return std::tuple(silent_.contains(id), place.slow, InZone(place.zone, stores),
                        OnHostOf(id, stores), FullnessWith(id, 0), id);
    };
    return rank(a) < rank(b);
  });
}

void Placement::KeepLeastShared(const std::vector<StoreId>& stores,
                                std::vector<StoreId>* candidates) const {
  absl::flat_hash_map<StoreId, size_t> shared;
  for (StoreId store : stores) {
    for (GroupId group : state_.group_table().On(store)) {
      if (group == kControllerGroup) continue;
      for (const Replica& replica : state_.FindGroup(group)->replicas) ++shared[replica.store];
    }
  }
  size_t least = SIZE_MAX;
  for (StoreId candidate : *candidates) least = std::min(least, shared[candidate]);
  std::erase_if(*candidates, [&](StoreId candidate) { return shared[candidate] > least; });
}

std::vector<StoreId> Placement::PlaceGroup(size_t replicas, uint64_t seed) {
  constexpr size_t kCandidatesMax = 32;
  Random random(seed);
  std::vector<StoreId> stores;
  while (stores.size() < replicas) {
    StoreId best = *Best(stores);
    // With fewer stores, the groups overlap anyway.
    if (replicas > 1 && usable_.size() >= 2 * replicas) {
      const Order& order = orders_.at({places_.at(best).slow, places_.at(best).zone});
      double fullness = FullnessWith(best, 1);
      std::vector<StoreId> equal;
      for (auto it = order.find({fullness, best});
           it != order.end() && it->first == fullness && equal.size() < kCandidatesMax; ++it) {
        if (std::ranges::count(stores, it->second) == 0 &&
            OnHostOf(it->second, stores) == OnHostOf(best, stores))
          equal.push_back(it->second);
      }
      KeepLeastShared(stores, &equal);
      best = equal[random.Below(equal.size())];
    }
    stores.push_back(best);
    Add(best);
  }
  return stores;
}

std::optional<StoreId> Placement::Best(const std::vector<StoreId>& stores,
                                       const std::vector<StoreId>& excluded) const {
  std::optional<std::tuple<bool, size_t, size_t, bool, double, StoreId>> best;
  for (const auto& [alike, order] : orders_) {
    const size_t in_zone = InZone(alike.zone, stores);
    for (const auto& [fullness, store] : order) {
      if (std::ranges::count(stores, store) + std::ranges::count(excluded, store) != 0) continue;
      const size_t on_host = OnHostOf(store, stores);
      const bool saturated = IsSaturated(store);
      std::tuple now(alike.slow, in_zone, on_host, saturated, fullness, store);
      if (!best || now < *best) best = now;
      // The further ones are only fuller.
      if ((on_host == 0 || host_sizes_.size() == 1) && !saturated) break;
    }
  }
  if (!best) return std::nullopt;
  return std::get<StoreId>(*best);
}

}  // namespace kvd::shardctrler
