// The targets, keys and workers of the simulated stores' backup tasks. Targets are in memory,
// belong to the world, and survive crashes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/backup/agent/environment.h"
#include "tests/sim/harness/sim_store.h"

namespace kvd::sim {

// A bucket without faults.
class SimBucket final : public backup::ObjectStore {
 public:
  explicit SimBucket(std::string url) : url_(std::move(url)) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override;
  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override;
  absl::Status Delete(const std::vector<std::string>& names) override;
  std::string PathOf(const std::string& name) const override { return url_ + "/" + name; }

  // By name. A change through this reference calls no hook.
  std::map<std::string, std::string>& objects() { return objects_; }

  // Hooks of the checkers, called after an object was written or deleted.
  std::function<void(const std::string& name)> on_put;
  std::function<void(const std::string& name)> on_deleted;

 private:
  const std::string url_;
  std::map<std::string, std::string> objects_;
};

struct TargetFaults {
  bool outage = false;       // all calls fail
  double failure = 0;        // chance that a call fails without an effect
  double lost_response = 0;  // chance that a write fails after all or a part of its effect
};

// All targets of a world. Every URL is allowed.
class SimTargets {
 public:
  explicit SimTargets(uint64_t seed) : random_(seed) {}

  SimBucket& bucket(const std::string& url) { return *Find(url); }
  // For the stores: its calls are subject to `faults`. This object outlives the result.
  backup::Archive Open(const std::string& url);
  // For the checkers: without faults.
  backup::Archive Inspect(const std::string& url);
  uint64_t failed_calls() const { return failed_calls_; }

  TargetFaults faults;
  bool encrypted = false;  // the stores have a backup key

 private:
  class FaultyBucket;
  const std::shared_ptr<SimBucket>& Find(const std::string& url);

  Random random_;
  std::map<std::string, std::shared_ptr<SimBucket>> buckets_;  // by URL
  uint64_t failed_calls_ = 0;
};

// The environment of one process.
class SimBackupHost final : public backup::Environment {
 public:
  // Both outlive it.
  SimBackupHost(Loop* loop, SimTargets* targets);

  absl::StatusOr<backup::Archive> OpenTarget(const std::string& target) override {
    return targets_->Open(target);
  }
  Worker* worker(size_t index) override { return workers_.at(index).get(); }
  void Warn(const std::string&) override {}

  // The workers hang for this long, as in a call to the target. Call it on the loop.
  void Stall(Duration duration);

 private:
  Loop* const loop_;
  SimTargets* const targets_;
  std::vector<std::unique_ptr<SimWorker>> workers_;
  std::unique_ptr<Timer> stall_;
};

}  // namespace kvd::sim
