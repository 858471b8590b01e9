// What the controller's leader sees of the cluster: what each store and group is now, and the
// troubles in it. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kvd/v1/access.pb.h"
#include "kvd/v1/controller.pb.h"
#include "server/health/trouble_table.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::health {

// The CAs of a store, as hashes of their public keys.
struct Authorities {
  std::set<uint64_t> chain;    // of its own certificate
  std::set<uint64_t> trusted;  // in its ca.crt
};

// All pointers outlive the view.
struct ClusterView {
  const shardctrler::State* state = nullptr;
  const shardctrler::ClusterLoad* load = nullptr;
  // Stores that were not heard from for so long that they may be down, and for how long. A healthy
  // store reports each second.
  std::map<StoreId, Duration> silent;
  // Those of them that this leader never heard from: they may have been silent for longer.
  std::set<StoreId> unheard;
  // Whether all stores have had the time to tell this leader which groups they lead.
  bool knows_leaders = true;
  // Groups that no store says to lead, and for how long.
  std::map<GroupId, Duration> leaderless;
  // Why open operations do not get on; those without a known reason are left out.
  std::map<OperationId, std::string> obstacles;
  // Of the stores that report a certificate and are not silent.
  std::map<StoreId, Authorities> authorities;
  // Whether each store encrypts its files, as far as that is known.
  std::map<StoreId, bool> encrypts;
  v1::ListEtcdKeyspacesResponse keyspaces;
  v1::ListQuotasResponse quotas;
  uint64_t now_ms = 0;  // since the Unix epoch, by the clock that operations are dated with
  uint32_t program_version = 0;  // cluster version that the leader's program serves
};

// From this silence on a store may be down.
inline constexpr Duration kSilentAfter = std::chrono::seconds(5);
// From then on a group is without a leader: elections take less, and so does telling of them.
inline constexpr Duration kLeaderlessAfter = std::chrono::seconds(3);

// "serving", "draining", "gone", "silent for 12 s", "silent for over 3 s" or "draining, silent for
// 12 s"; of a store that is heard from also ", slow" and ", disk low".
std::string ConditionOf(const ClusterView& view, StoreId id);
// "creating", "serving", "retiring", "without a majority" or "lost"; "without a leader" also for
// the second until a new leader tells.
std::string ConditionOf(const ClusterView& view, GroupId id);

std::vector<Trouble> TroublesOf(const ClusterView& view);

}  // namespace kvd::health
