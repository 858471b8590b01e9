// Spaces out Raft's rounds while the process exhausts its CPU quota. Otherwise a store spends its
// quota early in each period, on small rounds, and then stands still. Lives on the store's loop.
#pragma once

#include <memory>

#include "raft/host/host_set.h"

namespace kvd::server {

class QuotaPacer {
 public:
  // Both outlive it.
  QuotaPacer(Loop* loop, raft::HostSet* hosts) : loop_(loop), hosts_(hosts) {}

  // Does nothing without a quota.
  void Start();
  void Stop() { timer_.reset(); }

 private:
  void Measure();

  Loop* const loop_;
  raft::HostSet* const hosts_;
  double quota_cores_ = 0;
  Duration period_{};
  Duration interval_{};
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::server
