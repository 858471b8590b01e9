#include "client/lib/session/cluster_choice.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

using Role = v1::ClusterRole;
using Cluster = std::pair<ClusterId, Role>;

template <class List>
bool Lists(const List& list, const std::string& address) {
  return std::ranges::find(list, address) != list.end();
}

bool IsAlone(const Role& role) { return role.kind() == Role::PRIMARY && !HasRelatives(role); }

// Whether a new cluster has taken the address of another one's peer, as after the loss of its
// disks.
bool IsImpostor(const std::string& address, const v1::LocateResponse& located,
                const Survey& survey) {
  return IsAlone(located.role()) && std::ranges::any_of(survey, [&](const auto& other) {
           return other.second.ok() && Lists(other.second->role().peer_addresses(), address) &&
                  other.second->role().peer_cluster_id() != located.header().cluster_id();
         });
}

bool Names(const Role& role, ClusterId peer) { return role.peer_cluster_id() == peer.value(); }

bool Succeeds(const Role& role, ClusterId former) {
  return role.kind() == Role::PRIMARY && role.succeeds() && Names(role, former);
}

// After a second promotion, two clusters can name each other as their former primary. Epochs are
// timestamps, and a promotion lies above the earlier ones.
bool Supersedes(const Cluster& one, const Cluster& other) {
  return Succeeds(one.second, other.first) &&
         (!Succeeds(other.second, one.first) || one.second.epoch() > other.second.epoch());
}

bool IsCurrentPrimary(const Cluster& cluster, const std::vector<Cluster>& all) {
  return cluster.second.kind() == Role::PRIMARY &&
         std::ranges::none_of(
             all, [&cluster](const Cluster& other) { return Supersedes(other, cluster); });
}

// The lowest rank is chosen.
int RankOf(const Cluster& cluster, const std::vector<Cluster>& all) {
  // A standby comes last: during a promotion, requests wait at the former primary.
  if (cluster.second.kind() == Role::STANDBY) return 4;
  if (!IsCurrentPrimary(cluster, all))
    return cluster.second.kind() == Role::KIND_UNSPECIFIED ? 2 : 3;
  return std::ranges::any_of(all,
                             [&](const Cluster& other) {
                               return Names(cluster.second, other.first) &&
                                      IsCurrentPrimary(other, all);
                             })
             ? 1
             : 0;
}

absl::Status SilentPeerError(const Cluster& cluster, const std::string& address) {
  const Role::Kind kind = cluster.second.kind();
  return absl::FailedPreconditionError(
      absl::StrCat("cluster ", cluster.second.peer_cluster_id(), " does not respond at ", address,
                   ", and cluster ", cluster.first.value(),
                   kind == Role::STANDBY    ? " is only its standby"
                   : kind == Role::REPLACED ? " has been replaced by it"
                                            : " was promoted beside it, without --replace-primary",
                   "; to use cluster ", cluster.first.value(), ", give only its addresses"));
}

}  // namespace

bool HasRelatives(const Role& role) {
  return role.peer_cluster_id() != 0 || !role.standby_ids().empty() || role.kind() > Role::PRIMARY;
}

bool MayMeanFailover(const absl::Status& error) {
  const ErrorReason reason = ReasonOf(error);
  return reason == ErrorReason::kReadOnly || reason == ErrorReason::kReplaced ||
         reason == ErrorReason::kWrongCluster;
}

bool Binding::Repeats(const absl::Status& refusal, ClusterId at, const std::string& address) const {
  if (cluster != at || !Lists(addresses, address)) return true;
  return may_be_promoting && ReasonOf(refusal) != ErrorReason::kWrongCluster;
}

ClusterChoice::ClusterChoice(std::vector<std::string> addresses, ClusterId fixed,
                             std::function<void(const std::string&)> on_chosen)
    : configured_(std::move(addresses)), fixed_(fixed), on_chosen_(std::move(on_chosen)) {
  binding_.cluster = fixed;
  binding_.addresses = configured_;
}

Binding ClusterChoice::binding() const {
  MutexLock lock(&mutex_);
  return binding_;
}

uint64_t ClusterChoice::forced_moves() const {
  MutexLock lock(&mutex_);
  return binding_.forced_moves;
}

bool ClusterChoice::IsConclusive(const absl::StatusOr<v1::LocateResponse>& outcome) const {
  MutexLock lock(&mutex_);
  // A wrong password would fail at each address, and a standby has the same users.
  if (!outcome.ok()) return absl::IsUnauthenticated(outcome.status()) && !binding_.cluster;
  if (binding_.cluster && binding_.cluster.value() != outcome->header().cluster_id()) return false;
  if (!outcome->has_role()) return !binding_.several;
  // Other names of its stores are harmless, but further addresses must belong to another cluster.
  if (IsAlone(outcome->role()) &&
      std::cmp_greater_equal(outcome->store_addresses_size(), configured_.size()))
    return !binding_.several;
  return std::ranges::all_of(configured_, [&outcome](const std::string& address) {
    return Lists(outcome->store_addresses(), address);
  });
}

void ClusterChoice::Take(Survey survey) {
  MutexLock lock(&mutex_);
  if (!binding_.cluster) {
    std::erase_if(survey, [all = survey](const auto& one) {
      return one.second.ok() && IsImpostor(one.first, *one.second, all);
    });
  }
  const Roles roles = NoteResponses(survey);
  Binding next = binding_;
  if (!next.cluster) {
    ChooseFirst(survey, roles, &next);
  } else if (!fixed_) {
    Follow(roles, &next);
  } else {
    // Without a response of its cluster, the requests themselves find the cause.
    next.chosen = true;
  }
  if (next.cluster) Describe(survey, roles, &next);
  const bool moves = next.chosen != binding_.chosen || next.cluster != binding_.cluster;
  if (moves && on_chosen_) on_chosen_(next.addresses.front());
  if (moves || !std::ranges::is_permutation(next.addresses, binding_.addresses)) ++next.generation;
  binding_ = std::move(next);
  generation_ = binding_.generation;
}

ClusterChoice::Roles ClusterChoice::NoteResponses(const Survey& survey) {
  Roles roles;
  for (const std::string& address : configured_) {
    const auto outcome = survey.find(address);
    if (outcome == survey.end() || !outcome->second.ok()) continue;
    const v1::LocateResponse& located = *outcome->second;
    const ClusterId id(located.header().cluster_id());
    owners_[address] = id;
    if (!located.store_addresses().empty())
      stores_[id].assign(located.store_addresses().begin(), located.store_addresses().end());
    if (located.role().epoch() >= roles_[id].epoch()) roles_[id] = located.role();
    if (std::ranges::count(roles, id, &Cluster::first) == 0) roles.emplace_back(id, Role());
  }
  for (auto& [id, role] : roles) role = roles_[id];
  return roles;
}

std::string ClusterChoice::SilentPeer(const Role& role, const Survey& survey,
                                      const Roles& roles) const {
  if (std::ranges::count(roles, ClusterId(role.peer_cluster_id()), &Cluster::first) != 0) return "";
  for (const std::string& address : configured_) {
    const auto outcome = survey.find(address);
    if (Lists(role.peer_addresses(), address) && (outcome == survey.end() || !outcome->second.ok()))
      return address;
  }
  return "";
}

void ClusterChoice::ChooseFirst(const Survey& survey, const Roles& roles, Binding* next) const {
  if (roles.empty()) {
    // A store's own refusal is left to the requests, which report it.
    next->obstacle = absl::OkStatus();
    for (const auto& [address, outcome] : survey) {
      const absl::Status& error = outcome.status();
      // That refusal names the credentials that still work, unlike a failure to connect.
      if (ReasonOf(next->obstacle) != ErrorReason::kPermissionsUnknown)
        next->obstacle = WithPrefix(error, address, ": ");
      if (absl::IsUnavailable(error) || absl::IsUnknown(error)) continue;
      next->chosen = true;
      std::ranges::rotate(next->addresses, std::ranges::find(next->addresses, address));
    }
    return;
  }
  const Cluster& best = *std::ranges::min_element(
      roles, {}, [&roles](const Cluster& one) { return RankOf(one, roles); });
  const bool doubtful = best.second.kind() != Role::PRIMARY || best.second.beside_peer();
  if (const std::string silent = SilentPeer(best.second, survey, roles);
      doubtful && !silent.empty()) {
    next->obstacle = SilentPeerError(best, silent);
    return;
  }
  next->chosen = true;
  next->cluster = best.first;
}

void ClusterChoice::Follow(const Roles& roles, Binding* next) const {
  const Role& own = roles_.at(next->cluster);
  for (const Cluster& other : roles) {
    const bool succeeds = Supersedes(other, {next->cluster, own});
    const bool named = own.kind() != Role::PRIMARY && Names(own, other.first);
    if (!(succeeds || named) || !IsCurrentPrimary(other, roles)) continue;
    if (!succeeds || other.second.forced()) ++next->forced_moves;
    next->cluster = other.first;
    return;
  }
}

void ClusterChoice::Describe(const Survey& survey, const Roles& roles, Binding* next) const {
  const auto role = roles_.find(next->cluster);
  if (role == roles_.end()) return;
  const Role& own = role->second;
  const auto listed = stores_.find(next->cluster);
  const std::vector<std::string> stores =
      listed == stores_.end() ? std::vector<std::string>() : listed->second;
  next->several =
      std::ranges::any_of(owners_, [next](const auto& one) { return one.second != next->cluster; });
  next->has_relatives = HasRelatives(own);
  next->has_others = false;
  std::vector<std::string> addresses;
  for (const std::string& address : configured_) {
    const auto owner = owners_.find(address);
    const bool known = owner != owners_.end();
    const bool owned = known ? owner->second == next->cluster : Lists(stores, address);
    next->has_others = next->has_others || !owned || !Lists(stores, address);
    if (owned || (!known && !next->has_relatives)) addresses.push_back(address);
  }
  std::ranges::stable_partition(addresses, [&survey](const std::string& address) {
    return survey.contains(address) && survey.at(address).ok();
  });
  if (!addresses.empty()) next->addresses = std::move(addresses);
  const bool has_partner = std::ranges::any_of(roles, [&](const Cluster& other) {
    return Names(other.second, next->cluster) || Names(own, other.first);
  });
  next->may_be_promoting = !fixed_ && own.kind() != Role::STANDBY &&
                           (has_partner || !SilentPeer(own, survey, roles).empty());
}

}  // namespace kvd::client
