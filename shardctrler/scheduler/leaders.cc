#include "shardctrler/scheduler/leaders.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "shardctrler/scheduler/busy_keyspaces.h"
#include "shardctrler/scheduler/load.h"

namespace kvd::shardctrler {
namespace {

// The controller has little work, so its leadership only breaks ties.
constexpr size_t kDataGroupWeight = 2;
constexpr size_t kControllerWeight = 1;

class Spreading {
 public:
  // With `only_busy` it counts and moves only the `busy` groups. Otherwise it counts all groups,
  // and moves the others.
  Spreading(const State& state, const View& view, const std::set<GroupId>& busy, bool only_busy)
      : view_(view),
        balances_(state.settings()[Setting::kAutoBalance] != 0),
        busy_(busy),
        only_busy_(only_busy) {
    for (const auto& [id, store] : state.stores())
      places_[id] = {only_busy ? 0 : kDataGroupWeight * view.load->LeadsOf(id), MayLead(id, store),
                     MayLead(id, store) && IsWell(id)};
    if (only_busy) {
      for (GroupId id : busy) {
        auto place = places_.find(view.load->LeaderOf(id));
        if (place != places_.end()) place->second.leads += kDataGroupWeight;
      }
      return;
    }
    auto controller = view.load->leaders().find(kControllerGroup);
    if (controller != view.load->leaders().end() && places_.contains(controller->second))
      places_.at(controller->second).leads -= kDataGroupWeight - kControllerWeight;
  }

  // Whether no group should be led elsewhere, wherever its replicas are.
  bool Rests() const {
    size_t most = 0, least = SIZE_MAX;
    for (const auto& [id, place] : places_) {
      if (place.leads > 0 && !place.may_keep) return false;
      most = std::max(most, place.leads);
      if (place.may_get) least = std::min(least, place.leads);
    }
    return !balances_ || least >= most || most - least <= kDataGroupWeight;
  }

  // Where the group should rather be led.
  std::optional<Transfer> For(GroupId id, const Group& group, StoreId leader) {
    if (group.state != GroupState::kServing || group.operation || !Moves(id)) return std::nullopt;
    auto here = places_.find(leader);
    if (here == places_.end()) return std::nullopt;
    bool leaves = !here->second.may_keep;
    // It knows what the others were told: it goes when it has to.
    if (!leaves && (id == kControllerGroup || !balances_ || AwaitsCatchUp(id, group)))
      return std::nullopt;
    StoreId to;
    Place* best = nullptr;
    for (const Replica& r : group.replicas) {
      Place& place = places_.at(r.store);
      if (r.store == leader || !place.may_get) continue;
      if (best != nullptr && place.leads >= best->leads) continue;
      to = r.store;
      best = &place;
    }
    // Else it would come back.
    if (best == nullptr || (!leaves && best->leads + kDataGroupWeight >= here->second.leads))
      return std::nullopt;
    size_t weight = id == kControllerGroup ? kControllerWeight : kDataGroupWeight;
    here->second.leads -= weight;
    best->leads += weight;
    return Transfer{id, leader, to};
  }

  // The shortest series of transfers from a busiest store to one with spare capacity, for stores
  // that share no group. Each store in between gains one leadership and loses one.
  std::vector<Transfer> Chain(const State& state) const {
    std::map<StoreId, std::vector<Transfer>> possible = PossibleTransfers(state);
    size_t most = 0;
    for (const auto& [store, transfers] : possible) most = std::max(most, places_.at(store).leads);
    std::deque<StoreId> queue;
    for (const auto& [store, transfers] : possible) {
      if (places_.at(store).leads == most) queue.push_back(store);
    }
    std::map<StoreId, Transfer> reached_by;
    for (; !queue.empty(); queue.pop_front()) {
      for (const Transfer& step : possible[queue.front()]) {
        size_t leads = places_.at(step.to).leads;
        if (leads >= most || !reached_by.emplace(step.to, step).second) continue;
        queue.push_back(step.to);
        if (leads + kDataGroupWeight >= most) continue;
        std::vector<Transfer> chain = {step};
        while (reached_by.contains(chain.back().from))
          chain.push_back(reached_by.at(chain.back().from));
        return chain;
      }
    }
    return {};
  }

 private:
  struct Place {
    size_t leads = 0;       // weighted
    bool may_keep = false;  // one that leads loses it only for a reason
    bool may_get = false;   // one that does not gets it only if all is well
  };

  std::map<StoreId, std::vector<Transfer>> PossibleTransfers(const State& state) const {
    std::map<StoreId, std::vector<Transfer>> possible;
    if (!balances_) return possible;
    for (const auto& [id, leader] : view_.load->leaders()) {
      auto group = state.groups().find(id);
      if (id == kControllerGroup || !Moves(id) || group == state.groups().end() ||
          !places_.contains(leader) || group->second.state != GroupState::kServing ||
          group->second.operation || AwaitsCatchUp(id, group->second))
        continue;
      for (const Replica& replica : group->second.replicas) {
        if (replica.store != leader && places_.at(replica.store).may_get)
          possible[leader].push_back({id, leader, replica.store});
      }
    }
    return possible;
  }

  // A store that has just returned leads the fewest groups, but cannot serve them yet.
  bool AwaitsCatchUp(GroupId id, const Group& group) const {
    return view_.load->degraded().contains(id) &&
           std::ranges::all_of(group.replicas,
                               [this](const Replica& r) { return IsWell(r.store); });
  }
  bool Moves(GroupId id) const { return busy_.contains(id) == only_busy_; }
  bool MayLead(StoreId id, const Store& store) const {
    return store.state == StoreState::kServing && !view_.load->IsSlow(id);
  }
  bool IsWell(StoreId id) const {
    // It would hand over at once.
    const StoreReport* report = view_.load->Find(id);
    if (report != nullptr && report->disk_low) return false;
    auto silence = view_.silence.find(id);
    return silence == view_.silence.end() || silence->second < kLateAfter;
  }

  const View& view_;
  const bool balances_;
  const std::set<GroupId>& busy_;
  const bool only_busy_;
  absl::flat_hash_map<StoreId, Place> places_;
};

std::vector<Transfer> TransfersOf(Spreading spreading, const State& state, const View& view,
                                  size_t most) {
  std::vector<Transfer> out;
  if (spreading.Rests()) return out;
  auto leader = view.load->leaders().begin(), end = view.load->leaders().end();
  for (const auto& [id, group] : state.groups()) {
    if (out.size() >= most) break;
    while (leader != end && leader->first < id) ++leader;
    if (leader == end || leader->first != id) continue;
    if (auto transfer = spreading.For(id, group, leader->second)) out.push_back(*transfer);
  }
  if (!out.empty()) return out;
  std::vector<Transfer> chain = spreading.Chain(state);
  return chain.size() <= most ? chain : out;
}

}  // namespace

std::vector<Transfer> SpreadLeaders(const State& state, const View& view, size_t most) {
  if (view.load == nullptr) return {};
  std::set<GroupId> busy = BusyKeyspaces(state, view);
  std::vector<Transfer> out;
  if (!busy.empty()) out = TransfersOf({state, view, busy, /*only_busy=*/true}, state, view, most);
  for (const Transfer& other :
       TransfersOf({state, view, busy, /*only_busy=*/false}, state, view, most - out.size()))
    out.push_back(other);
  return out;
}

}  // namespace kvd::shardctrler
