#include "shardctrler/scheduler/balance.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_format.h"
#include "shardctrler/scheduler/etcd_group.h"
#include "shardctrler/scheduler/load.h"
#include "shardctrler/scheduler/standing.h"

namespace kvd::shardctrler {
namespace {

// What differs by less than this part of the mean is left: loads are never quite the same.
constexpr double kSlack = 0.1;
// During and after moves, the same for the mean request rate. A move disturbs the rates, so a small
// slack would let each move cause the next one.
constexpr double kSettlingSlack = 0.5;
// A move between groups on the same stores balances no disk. They may differ by this further part
// of the mean size, which still keeps them alike for a later move of replicas.
constexpr double kSameStoresSlack = 0.25;

class Balance {
 public:
  Balance(const State& state, const View& view)
      : state_(state), view_(view), load_(view.load), standing_(state, view) {
    Shifts shifts = OpenShifts();
    std::vector<std::pair<double, GroupId>> weights;
    double sum = 0;
    size_t count = 0;
    weights.reserve(state.groups().size());
    for (const auto& [id, group] : state.groups()) {
      if (id == kControllerGroup || state.etcd_groups().contains(id) ||
          group.state != GroupState::kServing)
        continue;
      if (!standing_.HasMajority(id)) continue;
      double weight = static_cast<double>(state.shards().Of(id).size());
      if (load_ != nullptr) weight += WeightOf(load_->Of(id));
      if (auto shift = shifts.find(id); shift != shifts.end()) weight += shift->second;
      sum += weight;
      ++count;
      if (standing_.MayBalance(id) && (load_ == nullptr || load_->Knows(state, id)))
        weights.emplace_back(weight, id);
    }
    if (weights.size() < 2) return;
    if (weights.size() < count) kept_weight_ = sum / static_cast<double>(count);
    if (load_ != nullptr) {
      Amounts ordinary = OrdinaryAmounts(state, *load_);
      double total = WeightOf(ordinary);
      bool settling = view.dwelling != nullptr && (view.dwelling->settling() || !shifts.empty());
      double rates = WeightOf(Amounts{0, ordinary.load});
      slack_ = std::max(kSlack * total, settling ? kSettlingSlack * rates : 0) /
               static_cast<double>(weights.size());
      same_stores_slack_ = slack_ + kSameStoresSlack * WeightOf(Amounts{ordinary.bytes, 0}) /
                                        static_cast<double>(weights.size());
    }
    // Mostly there is nothing to do: then they need not be put in order.
    auto [least, most] = std::minmax_element(weights.begin(), weights.end());
    if (!Differ(most->first - least->first)) return;
    std::sort(weights.begin(), weights.end());
    order_.insert(weights.begin(), weights.end());
  }

  // Takes the shards of a move that was begun elsewhere into account.
  void Take(ShardId id) { taken_.insert(id); }

  // A group that has too much, all of it in shards that can't be moved, keeps it, and is not asked
  // again: as it gives nothing, and the least only gets more, it is not going to. The next one
  // gives.
  std::optional<Operation> Next() {
    while (order_.size() >= 2) {
      auto [least, to] = *order_.begin();
      auto [most, from] = *order_.rbegin();
      if (!Differ(most - least) || most <= kept_weight_) return std::nullopt;
      if (!standing_.TakesShards(to) ||
          (most - least <= same_stores_slack_ && ShareStores(from, to))) {
        order_.erase(order_.begin());
        continue;
      }
      order_.erase(std::prev(order_.end()));
      auto best = Best(from, most - least);
      if (!best) continue;
      order_.erase(order_.begin());
      double weight = Weight(*best);
      order_.emplace(most - weight, from);
      order_.emplace(least + weight, to);
      return Move(*best, from, to);
    }
    return std::nullopt;
  }

 private:
  using Shifts = absl::flat_hash_map<GroupId, double>;

  // What groups gain and lose by moves that are under way.
  Shifts OpenShifts() const {
    Shifts shifts;
    for (const auto& [id, o] : state_.operations()) {
      if (!IsOpen(o.phase) || o.kind != OperationKind::kMove) continue;
      if (o.phase == Phase::kPublished || o.phase == Phase::kCancelling) continue;
      shifts[o.group] -= Weight(o.shard);
      shifts[o.to] += Weight(o.shard);
    }
    return shifts;
  }

  bool ShareStores(GroupId a, GroupId b) const {
    return std::ranges::is_permutation(state_.FindGroup(a)->replicas, state_.FindGroup(b)->replicas,
                                       {}, &Replica::store, &Replica::store);
  }

  // Whether it may be worth it to move anything: no shard weighs less than one.
  bool Differ(double difference) const { return difference > slack_ && IsWorth(1, difference); }

  Operation Move(ShardId id, GroupId from, GroupId to) {
    Operation o;
    o.kind = OperationKind::kMove;
    o.shard = id;
    o.epoch = state_.shards().Find(id)->second.epoch;
    o.group = from;
    o.to = to;
    o.reason = absl::StrFormat("balance: group %d has %s, group %d has %s", o.group.value(),
                               Of(o.group), o.to.value(), Of(o.to));
    taken_.insert(id);
    return o;
  }

  double Weight(ShardId id) const {
    const ShardReport* report = load_ == nullptr ? nullptr : load_->Find(id);
    return report == nullptr ? 1 : WeightOf(*report);
  }

  // How far two groups that differ by so much are apart once a shard of such a weight has moved.
  static double LeftAfter(double weight, double difference) {
    return std::abs(difference - 2 * weight);
  }
  // Whether both don't only change places, and come closer: for a small shard a little is enough.
  bool IsWorth(double weight, double difference) const {
    return weight < difference &&
           LeftAfter(weight, difference) + std::min(slack_, weight) <= difference;
  }
  bool MayMove(ShardId id, GroupId from) const {
    if (taken_.contains(id)) return false;
    if (view_.dwelling != nullptr && view_.dwelling->Has(id)) return false;
    auto shard = state_.shards().Find(id);
    // What was told of may be gone by now.
    return shard != state_.shards().end() && shard->second.group == from &&
           !shard->second.operation;
  }

  // The one that brings the group closest to one that has so much less.
  std::optional<ShardId> Best(GroupId from, double difference) const {
    const ShardMap::Ids& shards = state_.shards().Of(from);
    if (load_ != nullptr && load_->RankedOf(from).size() >= shards.size())
      return BestRanked(load_->RankedOf(from), from, difference);
    std::optional<ShardId> best;
    double best_left = difference;
    for (ShardId id : shards) {
      double weight = Weight(id), left = LeftAfter(weight, difference);
      if (left >= best_left || !IsWorth(weight, difference) || !MayMove(id, from)) continue;
      best = id;
      best_left = left;
    }
    return best;
  }

  // The same where all are told: the nearest to half of the difference, above and below it.
  std::optional<ShardId> BestRanked(const ClusterLoad::Ranked& ranked, GroupId from,
                                    double difference) const {
    auto middle = ranked.lower_bound({difference / 2, ShardId()});
    std::optional<std::pair<double, ShardId>> best;
    auto take = [&](const std::pair<double, ShardId>& shard) {
      if (!MayMove(shard.second, from)) return false;
      double left = LeftAfter(shard.first, difference);
      if (!best || left < best->first) best = {left, shard.second};
      return true;
    };
    for (auto it = middle; it != ranked.end() && IsWorth(it->first, difference); ++it) {
      if (take(*it)) break;
    }
    for (auto it = middle; it != ranked.begin();) {
      --it;
      if (!IsWorth(it->first, difference) || take(*it)) break;
    }
    if (!best) return std::nullopt;
    return best->second;
  }

  std::string Of(GroupId id) const {
    size_t shards = state_.shards().Of(id).size();
    Amounts amounts = load_ == nullptr ? Amounts() : load_->Of(id);
    if (WeightOf(amounts) < 1) return absl::StrFormat("%d shards", shards);
    return absl::StrFormat("%d shards with %.1f MB and %.0f operations/s", shards,
                           static_cast<double>(amounts.bytes) / 1e6, amounts.load);
  }

  const State& state_;
  const View& view_;
  const ClusterLoad* const load_;
  const Standing standing_;
  absl::btree_set<std::pair<double, GroupId>> order_;  // those that may still give or get
  // While some groups must wait, the others keep the mean, or shards would have to move back.
  double kept_weight_ = 0;
  double slack_ = 0;
  double same_stores_slack_ = 0;
  std::set<ShardId> taken_;
};

}  // namespace

std::vector<Operation> BalanceShards(const State& state, const View& view, size_t most,
                                     const std::set<ShardId>& taken) {
  std::vector<Operation> out;
  Balance balance(state, view);
  for (ShardId id : taken) balance.Take(id);
  while (out.size() < most) {
    auto move = balance.Next();
    if (!move) break;
    out.push_back(*std::move(move));
  }
  return out;
}

}  // namespace kvd::shardctrler
