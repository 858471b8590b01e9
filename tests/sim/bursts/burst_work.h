// A client that sends bursts of concurrent writes, which share log entries. Each put has a new key,
// and must be readable in the end if it was acknowledged. No two increments may have one result.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/world/world.h"

namespace kvd::sim {

class BurstWork : public ExtraWork {
 public:
  // The world outlives it.
  BurstWork(World* world, int stores);

  void SetUp() override { SendBurst(); }
  void Start(bool /*faults*/) override {}
  void Stop() override { timer_.reset(); }
  void Finish() override;
  void Check() override;

 private:
  void SendBurst();
  void Put(const std::string& key);
  void Increment(const std::string& key);
  void SubmitTogether(const char* prefix);
  std::string CounterKey(const char* prefix);
  void NoteCount(const std::string& key, int64_t count);

  World* const world_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::unique_ptr<Timer> timer_;
  uint64_t sent_ = 0;
  size_t in_flight_ = 0;
  std::vector<std::string> acknowledged_;  // each key is also its value
  std::set<std::pair<std::string, int64_t>> counts_;
};

}  // namespace kvd::sim
