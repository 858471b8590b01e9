#include "server/health/cluster_troubles.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/storage_quota.h"

namespace kvd::health {
namespace {

using shardctrler::Group;
using shardctrler::GroupState;
using shardctrler::Operation;
using shardctrler::Setting;
using shardctrler::Store;
using shardctrler::StoreState;

constexpr uint64_t kObstacleMs = 60'000;
constexpr uint64_t kOpenMs = uint64_t{30} * 60'000;

int64_t Seconds(Duration d) { return std::chrono::duration_cast<std::chrono::seconds>(d).count(); }

std::string Silence(const ClusterView& view, StoreId id, Duration silence) {
  return absl::StrCat(view.unheard.count(id) > 0 ? "over " : "", Seconds(silence), " s");
}

std::string Ids(const std::vector<StoreId>& stores) {
  return absl::StrJoin(stores, ", ",
                       [](std::string* out, StoreId id) { absl::StrAppend(out, id.value()); });
}

// Of a group's stores those that are gone for good, and those that are silent.
struct Missing {
  std::vector<StoreId> gone;
  std::vector<StoreId> silent;
};

Missing MissingOf(const ClusterView& view, const Group& group) {
  Missing missing;
  for (const shardctrler::Replica& r : group.replicas) {
    const Store* store = view.state->FindStore(r.store);
    if (store == nullptr || store->state == StoreState::kGone) {
      missing.gone.push_back(r.store);
    } else if (view.silent.count(r.store) > 0) {
      missing.silent.push_back(r.store);
    }
  }
  return missing;
}

bool IsMajority(size_t replicas, const Group& group) {
  return replicas > group.replicas.size() / 2;
}
bool IsLost(const Missing& missing, const Group& group) {
  return !group.replicas.empty() && !IsMajority(group.replicas.size() - missing.gone.size(), group);
}
bool HasMajority(const Missing& missing, const Group& group) {
  return IsMajority(group.replicas.size() - missing.gone.size() - missing.silent.size(), group);
}

size_t ReplicasWanted(const shardctrler::State& state, GroupId id) {
  auto stays = [](const auto& item) { return item.second.state == StoreState::kServing; };
  const auto& stores = state.stores();
  auto staying = static_cast<size_t>(std::count_if(stores.begin(), stores.end(), stays));
  if (id == shardctrler::kControllerGroup)
    return shardctrler::VotersFor(shardctrler::ControllerVoters(state), staying);
  // A cluster that never had enough machines is small by choice; one that lost some is degraded.
  std::set<std::string_view> machines;
  for (const auto& [store_id, store] : stores) machines.insert(store.address);
  return shardctrler::VotersFor(state.settings()[Setting::kReplicas],
                                std::max(staying, machines.size()));
}

void AddGroup(const ClusterView& view, GroupId id, const Group& group, size_t wanted,
              std::vector<Trouble>* out) {
  if (group.state != GroupState::kServing) return;
  Missing missing = MissingOf(view, group);
  std::string name = absl::StrCat("group ", id.value());
  if (IsLost(missing, group)) {
    out->push_back(MakeTrouble(
        TroubleKind::kGroupLost, {.group = id},
        absl::StrCat(name, " has permanently lost ", missing.gone.size(), " of ",
                     group.replicas.size(), " replicas, on stores ", Ids(missing.gone))));
  } else if (!HasMajority(missing, group)) {
    std::vector<StoreId> all = missing.gone;
    all.insert(all.end(), missing.silent.begin(), missing.silent.end());
    out->push_back(
        MakeTrouble(TroubleKind::kGroupWithoutMajority, {.group = id},
                    absl::StrCat(name, " is missing ", all.size(), " of ", group.replicas.size(),
                                 " replicas, on stores ", Ids(all))));
  } else if (group.replicas.size() - missing.gone.size() < wanted) {
    out->push_back(MakeTrouble(
        TroubleKind::kReplicasMissing, {.group = id},
        absl::StrCat(
            name, " has ", group.replicas.size() - missing.gone.size(), " of ", wanted, " replicas",
            group.operation
                ? absl::StrCat("; operation ", group.operation.value(), " is changing them")
                : "")));
  }
  auto leaderless = view.leaderless.find(id);
  if (leaderless == view.leaderless.end() || leaderless->second < kLeaderlessAfter) return;
  out->push_back(MakeTrouble(
      TroubleKind::kGroupWithoutLeader, {.group = id},
      absl::StrCat("no store has led ", name, " for ", Seconds(leaderless->second), " s")));
}

// Whether some store could take a replica of the group beside those that it has.
bool CanGrow(const ClusterView& view, const Group& group) {
  for (const auto& [id, store] : view.state->stores()) {
    if (store.state != StoreState::kServing || view.silent.count(id) > 0) continue;
    const shardctrler::StoreReport* report = view.load->Find(id);
    if (report != nullptr && report->disk_low) continue;
    auto is_here = [id = id](const shardctrler::Replica& r) { return r.store == id; };
    if (std::none_of(group.replicas.begin(), group.replicas.end(), is_here)) return true;
  }
  return false;
}

// Whether the group needs no replacement for its replica on `store`.
bool HasSpare(const ClusterView& view, const Group& group, StoreId store) {
  auto stays = [&](const shardctrler::Replica& r) {
    const Store* holder = view.state->FindStore(r.store);
    return r.store != store && holder != nullptr && holder->state == StoreState::kServing &&
           !view.silent.contains(r.store);
  };
  auto staying = std::count_if(group.replicas.begin(), group.replicas.end(), stays);
  return static_cast<uint64_t>(staying) >=
         std::max<uint64_t>(view.state->settings()[Setting::kReplicas], 3);
}

// Replicas that should leave a store and can't.
size_t StuckOn(const ClusterView& view, StoreId store) {
  size_t stuck = 0;
  for (GroupId id : view.state->group_table().On(store)) {
    const Group& group = *view.state->FindGroup(id);
    if (!group.operation && !CanGrow(view, group) && !HasSpare(view, group, store)) ++stuck;
  }
  return stuck;
}

void AddSilence(const ClusterView& view, StoreId id, const Store& store, Duration silence,
                std::vector<Trouble>* out) {
  size_t replicas = view.state->group_table().On(id).size();
  uint64_t patience = view.state->settings()[Setting::kStoreDownSeconds];
  bool down = Seconds(silence) >= static_cast<int64_t>(patience);
  out->push_back(MakeTrouble(
      TroubleKind::kStoreDown, {.store = id},
      absl::StrCat(
          "store ", id.value(), " at ", Printable(store.address), " has not responded for ",
          Silence(view, id, silence), ", and holds ", replicas,
          replicas == 1 ? " replica" : " replicas",
          down ? ""
               : absl::StrCat("; after ", patience, " s its replicas are moved to other stores"))));
  size_t stuck = down ? StuckOn(view, id) : 0;
  if (stuck == 0) return;
  out->push_back(MakeTrouble(TroubleKind::kNoRoomToRepair, {.store = id},
                             absl::StrCat("no store can take ", stuck, " of the replicas of store ",
                                          id.value(), ", which is down")));
}

void AddStore(const ClusterView& view, StoreId id, const Store& store, std::vector<Trouble>* out) {
  auto silent = view.silent.find(id);
  if (silent != view.silent.end()) return AddSilence(view, id, store, silent->second, out);
  std::string slow = view.load->WhySlow(id);
  if (!slow.empty()) {
    out->push_back(MakeTrouble(TroubleKind::kSlowStore, {.store = id},
                               absl::StrCat("store ", id.value(), " is slow: ", slow)));
  }
  const shardctrler::StoreReport* report = view.load->Find(id);
  if (report != nullptr && report->disk_low) {
    out->push_back(
        MakeTrouble(TroubleKind::kDiskLow, {.store = id},
                    absl::StrCat("store ", id.value(), " has ", report->disk_free >> 20,
                                 " MiB free on its disk of ", report->disk_size >> 20, " MiB")));
  }
  size_t stuck = store.state == StoreState::kDraining ? StuckOn(view, id) : 0;
  if (stuck == 0) return;
  out->push_back(MakeTrouble(TroubleKind::kDrainStuck, {.store = id},
                             absl::StrCat("no store can take ", stuck, " of the replicas of store ",
                                          id.value(), ", which is draining")));
}

// Stores that share a loopback address without a label are a trial on one machine.
bool IsOnLoopback(const Store& store) {
  const std::string_view host = store.Host();
  return store.Label("host").empty() &&
         (host.starts_with("127.") || host == "localhost" || host == "[::1]");
}

void AddHosts(const shardctrler::State& state, std::vector<Trouble>* out) {
  std::map<std::string_view, std::vector<GroupId>> stopped;  // by the loss of a host
  for (const auto& [id, group] : state.groups()) {
    // A smaller group needs each of its hosts anyway.
    if (group.state != GroupState::kServing || group.replicas.size() < 3) continue;
    std::map<std::string_view, size_t> counts;
    for (const shardctrler::Replica& r : group.replicas) {
      const Store* store = state.FindStore(r.store);
      if (store != nullptr && !IsOnLoopback(*store)) ++counts[store->Host()];
    }
    for (const auto& [host, count] : counts) {
      if (!IsMajority(group.replicas.size() - count, group)) stopped[host].push_back(id);
    }
  }
  for (const auto& [host, groups] : stopped) {
    out->push_back(MakeTrouble(
        TroubleKind::kMajorityOnOneHost, {.name = Printable(host)},
        absl::StrCat("host ", Printable(host), " has most replicas of group ", groups[0].value(),
                     groups.size() == 1 ? "" : absl::StrCat(" and ", groups.size() - 1, " more"))));
  }
}

void AddUnencrypted(const ClusterView& view, std::vector<Trouble>* out) {
  bool required = view.state->settings()[Setting::kRequireEncryption] != 0;
  if (!required && std::ranges::none_of(view.encrypts, [](const auto& of) { return of.second; }))
    return;
  for (const auto& [id, encrypts] : view.encrypts) {
    if (encrypts) continue;
    out->push_back(MakeTrouble(
        TroubleKind::kStoreUnencrypted, {.store = id},
        absl::StrCat("store ", id.value(), " has no encryption key, although ",
                     required ? "require-encryption is set" : "other stores have one")));
  }
}

bool Trusts(const Authorities& verifier, const Authorities& peer) {
  return std::any_of(peer.chain.begin(), peer.chain.end(),
                     [&verifier](uint64_t ca) { return verifier.trusted.contains(ca); });
}

// Certificates are checked only when a connection opens, so a cluster keeps working with one that
// the other stores would refuse. Of two stores that don't match, the one that matches fewer stores
// is reported.
void AddCertificates(const ClusterView& view, std::vector<Trouble>* out) {
  // Nearly all stores have the same CAs: compare these sets, not all pairs of stores.
  struct Alike {
    const Authorities* authorities = nullptr;
    std::vector<StoreId> stores;
    size_t mismatches = 0;  // stores
  };
  std::map<std::pair<std::set<uint64_t>, std::set<uint64_t>>, Alike> sets;
  for (const auto& [id, authorities] : view.authorities) {
    Alike& alike = sets[{authorities.chain, authorities.trusted}];
    alike.authorities = &authorities;
    alike.stores.push_back(id);
  }
  auto match = [](const Alike& a, const Alike& b) {
    return Trusts(*a.authorities, *b.authorities) && Trusts(*b.authorities, *a.authorities);
  };
  for (auto& [key, own] : sets) {
    for (const auto& [other_key, other] : sets)
      own.mismatches += match(own, other) ? 0 : other.stores.size();
  }
  for (const auto& [key, own] : sets) {
    auto peer = std::find_if(sets.begin(), sets.end(), [&match, &own = own](const auto& other) {
      return !match(own, other.second) && own.mismatches >= other.second.mismatches;
    });
    if (peer == sets.end()) continue;
    const char* cause = Trusts(*peer->second.authorities, *own.authorities)
                            ? " has a ca.crt that lacks the CA of store "
                            : " has a certificate whose CA is not in the ca.crt of store ";
    for (StoreId id : own.stores) {
      out->push_back(MakeTrouble(
          TroubleKind::kCertificateMismatch, {.store = id},
          absl::StrCat("store ", id.value(), cause, peer->second.stores[0].value(),
                       ", and cannot open a connection to ", own.mismatches, " of the stores")));
    }
  }
}

void AddOperation(const ClusterView& view, OperationId id, const Operation& o,
                  std::vector<Trouble>* out) {
  uint64_t changed = MillisOf(o.changed);
  uint64_t age = view.now_ms - std::min(view.now_ms, changed);
  auto obstacle = view.obstacles.find(id);
  bool stuck = obstacle != view.obstacles.end() && age >= kObstacleMs;
  if (!stuck && age < kOpenMs) return;
  out->push_back(MakeTrouble(
      TroubleKind::kOperationStuck, {.group = o.group, .shard = o.shard, .operation = id},
      absl::StrCat("operation ", id.value(), " (", ToAbsl(ToString(o.kind)), ") is ",
                   ToAbsl(ToString(o.phase)), " for ", age / 1000, " s",
                   obstacle == view.obstacles.end() ? "" : ": ",
                   obstacle == view.obstacles.end() ? "" : obstacle->second)));
}

void AddQuota(const v1::ListQuotasResponse::Entry& entry, std::vector<Trouble>* out) {
  const v1::Quota& limits = entry.quota();
  StorageQuota quota{limits.prefix(), limits.bytes(), limits.history_bytes(),
                     /*of_keyspace=*/limits.bytes() == entry.keyspace_quota_bytes()};
  StorageUsage usage{entry.live_bytes(), entry.history_bytes(), entry.recent_history_bytes()};
  if (!quota.MayReach(usage, 90)) return;
  out->push_back(MakeTrouble(
      TroubleKind::kStorageQuota, {.name = Printable(quota.prefix)},
      absl::StrCat("prefix ", Printable(quota.prefix), " has ", usage.live,
                   quota.bytes != 0 ? absl::StrCat(" of ", quota.bytes) : "",
                   " bytes of values, and ", quota.HistoryOf(usage), " of ", quota.HistoryLimit(),
                   " bytes of history", entry.state() == "ok" ? "" : "; writes are refused")));
}

void AddKeyspace(const v1::ListEtcdKeyspacesResponse::Entry& entry, std::vector<Trouble>* out) {
  const std::string& name = entry.keyspace().name();
  uint64_t quota = entry.keyspace().quota_bytes();
  if (entry.keyspace().deleted()) return;
  if (quota != 0 && entry.bytes() >= quota - quota / 10) {
    out->push_back(MakeTrouble(TroubleKind::kKeyspaceQuota, {.name = name},
                               absl::StrCat("keyspace ", name, " has ", entry.bytes(),
                                            " bytes, and its quota is ", quota)));
  }
  if (!entry.port_errors().empty()) {
    out->push_back(MakeTrouble(
        TroubleKind::kKeyspacePort, {.name = name},
        absl::StrCat("keyspace ", name, ": ", absl::StrJoin(entry.port_errors(), "; "))));
  }
}

}  // namespace

std::string ConditionOf(const ClusterView& view, StoreId id) {
  const Store& store = *view.state->FindStore(id);
  if (store.state == StoreState::kGone) return "gone";
  auto silent = view.silent.find(id);
  std::string condition(ToString(store.state));
  if (silent != view.silent.end()) {
    std::string silence = absl::StrCat("silent for ", Silence(view, id, silent->second));
    return store.state == StoreState::kServing ? silence : absl::StrCat(condition, ", ", silence);
  }
  if (view.load->IsSlow(id)) condition += ", slow";
  const shardctrler::StoreReport* report = view.load->Find(id);
  if (report != nullptr && report->disk_low) condition += ", disk low";
  return condition;
}

std::string ConditionOf(const ClusterView& view, GroupId id) {
  const Group& group = *view.state->FindGroup(id);
  if (group.state == GroupState::kCreating) return std::string(ToString(group.state));
  Missing missing = MissingOf(view, group);
  if (IsLost(missing, group)) return "lost";
  if (!HasMajority(missing, group)) return "without a majority";
  StoreId leader = view.load->LeaderOf(id);
  if (leader ? view.silent.count(leader) > 0 : view.knows_leaders) return "without a leader";
  return std::string(ToString(group.state));
}

std::vector<Trouble> TroublesOf(const ClusterView& view) {
  std::vector<Trouble> out;
  const shardctrler::State& state = *view.state;
  size_t wanted = ReplicasWanted(state, shardctrler::kControllerGroup + 1);
  for (const auto& [id, group] : state.groups()) {
    bool controller = id == shardctrler::kControllerGroup;
    AddGroup(view, id, group, controller ? ReplicasWanted(state, id) : wanted, &out);
  }
  for (const auto& [id, store] : state.stores()) {
    if (store.state != StoreState::kGone) AddStore(view, id, store, &out);
  }
  for (const auto& [id, o] : state.operations()) {
    if (shardctrler::IsOpen(o.phase)) AddOperation(view, id, o, &out);
  }
  AddCertificates(view, &out);
  AddUnencrypted(view, &out);
  AddHosts(state, &out);
  for (const auto& entry : view.keyspaces.keyspaces()) AddKeyspace(entry, &out);
  for (const auto& entry : view.quotas.quotas()) AddQuota(entry, &out);
  if (state.identity().version < view.program_version) {
    out.push_back(
        MakeTrouble(TroubleKind::kUpgradeUnfinished, {},
                    absl::StrCat("the cluster has version ", state.identity().version,
                                 ", and the controller's leader supports version ",
                                 view.program_version, ": some stores run an older release")));
  }
  return out;
}

}  // namespace kvd::health
