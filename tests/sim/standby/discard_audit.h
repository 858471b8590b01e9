// Checks that no write exists nowhere after a discard: the last value of each key that a cluster
// has discarded must remain readable there.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/backup/version_ledger.h"
#include "tests/sim/standby/standby_report.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

class DiscardAudit {
 public:
  // Both outlive it.
  DiscardAudit(World* world, StandbyReport* report) : world_(*world), report_(*report) {}

  // Call after each turn of a store.
  void Follow(NodeStore& store);
  // Reads the keys of all discards so far, and aborts if they differ. Requires: no faults. Runs the
  // world.
  void Check();

 private:
  using Keys = std::map<std::string, std::pair<Timestamp, std::string>>;
  // The default. Some seeds shorten it to seconds.
  static constexpr uint64_t kLongWindowSeconds = 3600;
  struct Discard {
    uint64_t saved_at = 0;  // 0: the cluster has saved nothing
    uint64_t window_s = 0;
    uint64_t until = 0;
    bool ended = false;
    Keys keys;
  };

  World& world_;
  StandbyReport& report_;
  VersionLedger fenced_;  // the cluster's versions while it is about to follow
  Timestamp fenced_at_;
  uint64_t discarded_upto_ = 0;
  uint64_t window_s_ = kLongWindowSeconds;  // the lowest setting during a discard
  std::vector<Discard> discards_;
};

}  // namespace kvd::sim
