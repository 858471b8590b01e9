// Where replicas are and will be once what is open is done, and which store should get the next
// one. Pure. Private to the scheduler.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "shardctrler/scheduler/scheduler.h"

namespace kvd::shardctrler {

// What counts of how long a store was silent, and of how it does.
enum StoreClass : uint8_t {
  kSilentStore = 1,  // for so long that it may not be there
  kDownStore = 2,    // for so long that its replicas are replaced
  kSlowStore = 4,
  kFullStore = 8,      // its disk takes in no data
  kCrowdedStore = 16,  // its disk has been short of room for so long that it gives a replica away
  kLateStore = 32,     // see kLateAfter
};
// Of each store, in the order of their ids, a union of these.
std::vector<uint8_t> ClassesOf(const State& state, const View& view);

class Placement {
 public:
  // `state` outlives it.
  Placement(const State& state, const View& view);

  // Serves, answers, and has room on its disk: it may get replicas.
  bool IsUsable(StoreId store) const { return usable_.contains(store); }
  // Its replicas are to go elsewhere: it drains, is gone, or is down for too long.
  bool IsLeaving(StoreId store) const { return leaving_.contains(store); }
  const std::set<StoreId>& usable() const { return usable_; }
  // Serves and answers, whether or not it has room: its replicas may go elsewhere for balance.
  const std::set<StoreId>& answering() const { return answering_; }
  // It was heard of lately, and is not gone.
  bool Answers(StoreId store) const { return !silent_.contains(store); }
  const std::set<StoreId>& leaving() const { return leaving_; }
  // Stores that belong to the cluster for good, whether or not they are up.
  size_t staying() const { return staying_; }

  // Whether a change of the group's replicas leaves most of them on stores that answer, and as many
  // there as now, up to what the settings ask for. What an operator has forced out of its store
  // does not count as there now.
  bool LeavesEnough(const Group& group, const std::vector<Replica>& added,
                    const std::vector<ReplicaId>& removed) const;

  // Whether most of the group's replicas are on stores that may be heard of: else no change of its
  // replicas can be decided.
  bool HasQuorum(const Group& group) const;

  // How many of a group's other stores are in the zone of a store, and on its host.
  struct Crowding {
    size_t zone = 0;
    size_t host = 0;
  };
  Crowding CrowdingOf(StoreId store, const std::vector<StoreId>& others) const;
  // The answering stores that share their host with another store. None if all share one host.
  std::vector<StoreId> OnSharedHosts() const;

  // The store that should get a replica of a group that stays on `stores`: none that is slow, if
  // there is another one; in the zone and then on the host with fewest of them, then not
  // saturated, then with fewest replicas for its cores. Nothing if there is none but `excluded`.
  // Takes time by the number of zones.
  std::optional<StoreId> Best(const std::vector<StoreId>& stores,
                              const std::vector<StoreId>& excluded = {}) const;
  // Chooses and counts the stores of a new group. Of equally good stores, it prefers those that
  // share the fewest groups with its other stores, and then `seed` decides. A store then shares its
  // groups with many others, and all of them send copies when it is lost. Requires: `replicas`
  // stores are usable.
  std::vector<StoreId> PlaceGroup(size_t replicas, uint64_t seed);
  // Of the stores that a group is on the one that it can best do without: one that is silent, else
  // slow, else in the zone and on the host with most of them, else the fullest. Requires: there is
  // one.
  StoreId Worst(const std::vector<StoreId>& stores) const;
  void Add(StoreId store) { Count(store, +1); }
  void Remove(StoreId store) { Count(store, -1); }

  // Counts a new replica of the group that the store has to receive.
  void AddCopy(GroupId group, StoreId store);
  // Whether the store receives so many large replicas that another one would only slow them down.
  bool IsSaturated(StoreId store) const { return saturated_.contains(store); }
  bool HasEmptierSaturated(StoreId than) const;

  // Replicas for each core.
  double Fullness(StoreId store) const { return FullnessWith(store, 0); }
  // How full the store would be with one more, or one less.
  double FullnessWith(StoreId store, int more) const;
  // Of those that are usable: how full the emptiest one would be with one more; nothing if there
  // are none.
  std::optional<double> LeastFullWithOne() const;

 private:
  // A number for each zone's name, 0: none.
  using Zone = uint32_t;
  struct Place {
    Zone zone = 0;
    size_t host = 0;  // an index of `host_sizes_`
    bool slow = false;
    uint32_t cores = 1;
    int64_t replicas = 0;
    size_t copies = 0;
  };
  // Stores that can be chosen, and differ only by how full they would be with one more.
  struct Alike {
    bool slow = false;
    Zone zone = 0;
    auto operator<=>(const Alike&) const = default;
  };
  using Order = absl::btree_set<std::pair<double, StoreId>>;

  void Count(StoreId store, int more);
  // Stores that name no zone share none.
  size_t InZone(Zone zone, const std::vector<StoreId>& stores) const;
  size_t OnHostOf(StoreId store, const std::vector<StoreId>& stores) const;
  // Keeps the candidates that share the fewest data groups with `stores`.
  void KeepLeastShared(const std::vector<StoreId>& stores, std::vector<StoreId>* candidates) const;

  const State& state_;
  absl::flat_hash_map<StoreId, Place> places_;
  std::vector<size_t> host_sizes_;  // the number of stores on each host
  std::map<Alike, Order> orders_;
  std::set<StoreId> saturated_;
  std::set<StoreId> usable_;
  std::set<StoreId> answering_;
  std::set<StoreId> leaving_;
  absl::flat_hash_set<StoreId> silent_;
  absl::flat_hash_set<StoreId> forced_;  // out of their replicas, by an operator
  size_t staying_ = 0;
  const size_t asked_;             // voters of each data group, by the settings
  const ClusterLoad* const load_;  // may be null
  const size_t copies_max_;
};

}  // namespace kvd::shardctrler
