// Sets the CPU pressure of the process (background_pace.h) from the time that its loops wait for a
// CPU while they serve requests. That wait is the part of a request's latency that slower
// background work can remove, on a leader and on a follower. Lives on the store's loop.
#pragma once

#include <vector>

#include "proto/foundation/runtime/periodic_timer.h"
#include "server/daemon/diagnostics/stall_detector.h"
#include "server/node/node.h"

namespace kvd::server {

// The pressure after an interval in which a loop has waited for this share of the time. Pure.
double NextCpuPressure(double pressure, double waiting_share);

class PressureMeter {
 public:
  // All arguments outlive it, and the threads of the loops run. Starts to measure.
  PressureMeter(Loop* loop, const node::Node* node, std::vector<StallDetector::Subject> loops);
  ~PressureMeter();

  void Collect(service::Metrics* metrics) const;

 private:
  void Measure();

  Loop* const loop_;
  const node::Node* const node_;
  const std::vector<StallDetector::Subject> loops_;
  std::vector<Duration> waited_;  // by each loop until `measured_at_`; empty without requests
  MonotonicTime measured_at_;
  PeriodicTimer timer_;
};

}  // namespace kvd::server
