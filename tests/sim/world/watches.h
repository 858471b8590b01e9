// Clients of a simulated cluster that watch ranges, at one store after the other. At the end each
// must have been told of every change of its range since it began, once and in order.
//
// Three watches follow the present. Beside them run finite watches from history, and a chain of
// incremental backups: each link is a watch from the timestamp of the previous one, as in kvctl.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/request/subscription.h"
#include "tests/sim/harness/node_store.h"
#include "tests/sim/world/world_report.h"

namespace kvd::sim {

class World;

// Budgets that the few hundred changes of a simulated run exceed. `log_bytes`: of a ChangeLog.
watch::WatchBudgets SmallWatchBudgets(size_t log_bytes);

class Watches {
 public:
  // By key and timestamp; no value: it was deleted.
  using Versions = std::map<std::string, std::map<Timestamp, std::optional<std::string>>>;

  // World and report outlive it, and it what runs on the world's stores.
  // Some watches cover only keys that begin with `prefix` and a digit.
  Watches(World* world, WorldReport* report, uint64_t seed, const std::string& prefix = "k");

  void Start();
  void Stop() { stopped_ = true; }
  // Starts the last finite watches: several at once, over all the history that is kept.
  void ReadAllHistory();
  // Whether all have been told of everything up to the last change that there is in a range, and
  // the finite watches are complete.
  bool HaveTold(const std::function<Timestamp(const KeyRange&)>& last_change) const;
  // `written`: all versions of the cluster above `forgotten`.
  void Check(const Versions& written, Timestamp forgotten) const;
  std::string Describe() const;

 private:
  enum class Kind { kLive, kHistory, kBackup };
  struct Watch {
    Kind kind = Kind::kLive;
    Timestamp until;  // where a finite watch ends
    bool ended = false;
    v1::WatchRequest request;
    Timestamp since;     // what came later is told
    Timestamp resolved;  // up to here
    watch::ChangePoint last;
    Versions seen;
    // The reader that it has now.
    StoreId store;
    uint64_t starts = 0;  // of that store
    std::shared_ptr<watch::Subscription> reader;
    uint64_t number = 0;
    MonotonicTime heard = kLongAgo;
  };

  // Whether the watch was told of all that is expected between the two timestamps, and no more.
  void Compare(const Versions& expected, const Watch& watch, Timestamp after, Timestamp upto) const;
  // Adds a watch of the changes after `after`, up to the position of the first live watch.
  void AddFinite(Kind kind, Timestamp after);
  void StartFiniteWatches();
  void End(Watch* watch, bool complete);
  void Tick();
  void Connect(Watch* watch);
  void Next(Watch* watch);
  void Take(Watch* watch, absl::StatusOr<v1::WatchResponse> page);

  World* const world_;
  WorldReport* const report_;
  Random random_;
  bool stopped_ = false;
  bool last_started_ = false;         // see ReadAllHistory
  std::vector<Timestamp> positions_;  // that the first live watch has passed, ascending
  Timestamp backed_up_;               // the timestamp of the chain's last link; 0: no chain
  std::vector<std::unique_ptr<Watch>> watches_;
};

}  // namespace kvd::sim
