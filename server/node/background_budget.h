// Divides the rate at which a store copies data among its kinds of background work:
// docs/internals/background-work.md. Pure.
#pragma once

#include <cstdint>

namespace kvd::node {

struct BackgroundDemand {
  bool serves_requests = false;
  double compaction_debt = 0;  // see raft::WriteLimit::ForCompactions
  double cpu_pressure = 0;     // see background_pace.h
  // The kinds of work that are in progress.
  bool repair = false;
  bool backup = false;
  bool balance = false;
  // The store receives a snapshot, or sends a missed log. Either may be a repair.
  bool catching_up = false;
};

struct BackgroundBudget {
  // Bytes per second, all positive. A kind that is not in progress has the rate at which it starts.
  uint64_t repair = 0;
  uint64_t backup = 0;
  uint64_t balance = 0;
  // As `balance`, but not reduced by `catching_up`: two stores that exchange replicas, as in a
  // drain, would otherwise yield to each other.
  uint64_t balance_snapshots = 0;
  bool throttles_jobs = false;
};

// The default for the bytes per second of all background work of a store that serves requests.
uint64_t DefaultBackgroundRate(uint32_t cores);
BackgroundBudget DivideBudget(uint64_t busy_rate, const BackgroundDemand& demand);

}  // namespace kvd::node
