// Clients of a simulated cluster that watch ranges, at one store after the other. At the end each
// must have been told of every change of its range since it began, once and in order.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/watch/watch_reader.h"
#include "tests/sim/node_store.h"
#include "tests/sim/world_report.h"

namespace kvd::sim {

class World;

class Watches {
 public:
  // By key and timestamp; no value: it was deleted.
  using Versions = std::map<std::string, std::map<Timestamp, std::optional<std::string>>>;

  // World and report outlive it, and it what runs on the world's stores.
  Watches(World* world, WorldReport* report, uint64_t seed);

  void Start();
  void Stop() { stopped_ = true; }
  // Whether all have been told of everything up to the last change that there is in a range.
  bool HaveTold(const std::function<Timestamp(const KeyRange&)>& last_change) const;
  // `written`: all versions of the cluster above `forgotten`.
  void Check(const Versions& written, Timestamp forgotten) const;
  std::string Describe() const;

 private:
  struct Watch {
    v1::WatchRequest request;
    Timestamp since;     // what came later is told
    Timestamp resolved;  // up to here
    watch::ChangePoint last;
    Versions seen;
    // The reader that it has now.
    StoreId store;
    uint64_t starts = 0;  // of that store
    std::shared_ptr<watch::WatchReader> reader;
    uint64_t number = 0;
    MonotonicTime heard = kLongAgo;
  };

  // Whether the watch was told of all that is expected between the two timestamps, and no more.
  void Compare(const Versions& expected, const Watch& watch, Timestamp after, Timestamp upto) const;
  void Tick();
  void Connect(Watch* watch);
  void Next(Watch* watch);
  void Take(Watch* watch, absl::StatusOr<v1::WatchResponse> page);

  World* const world_;
  WorldReport* const report_;
  Random random_;
  bool stopped_ = false;
  std::vector<std::unique_ptr<Watch>> watches_;
};

}  // namespace kvd::sim
