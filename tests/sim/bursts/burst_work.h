// A client that sends bursts of concurrent puts, which share log entries. Each put has a new key,
// and each acknowledged put must be readable in the end.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/sim/world/world.h"

namespace kvd::sim {

class BurstWork : public ExtraWork {
 public:
  // The world outlives it.
  BurstWork(World* world, int stores);

  void SetUp() override {}
  void Start(bool /*faults*/) override { SendBurst(); }
  void Stop() override { timer_.reset(); }
  void Finish() override;
  void Check() override;

 private:
  void SendBurst();

  World* const world_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::unique_ptr<Timer> timer_;
  uint64_t sent_ = 0;
  size_t in_flight_ = 0;
  std::vector<std::string> acknowledged_;  // each key is also its value
};

}  // namespace kvd::sim
