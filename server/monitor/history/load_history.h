// The load of a cluster over time: an hour in detail and a day coarsely, in at most 18 MB. Pure.
#pragma once

#include <map>
#include <string>

#include "server/monitor/history/key_weights.h"

namespace kvd::monitor {

inline constexpr uint64_t kStepMillis = 10'000;
inline constexpr uint64_t kCoarseStepMillis = 300'000;

// Adds the shares of stores, or averages consecutive steps.
class StepSum {
 public:
  void Add(const v1::LoadStep& step, double factor = 1);
  v1::LoadStep Result(uint64_t end_ms, Random* random) const;

 private:
  v1::LoadStep totals_;
  std::map<uint64_t, std::pair<v1::LoadStep::StoreUsage, float>>
      usage_;  // by store: mean and count
  double stores_ = 0;
  KeyWeightSum reads_, writes_, bytes_;
};

class LoadHistory {
 public:
  explicit LoadHistory(uint64_t seed) : random_(seed) {}

  // Requires: the step ends at a multiple of kStepMillis. Discards all later steps, which exist
  // after the clock was set back.
  void Add(const v1::LoadStep& step);
  v1::GetLoadResponse Read(const v1::GetLoadRequest& request) const;

 private:
  // Serialized, which takes a third of the memory.
  struct Record {
    std::string totals;
    std::string whole;
  };
  using Records = std::map<uint64_t, Record>;  // by end

  static void Keep(v1::LoadStep step, uint64_t span_ms, Records* records);

  Random random_;
  Records fine_, coarse_;
};

// Merges another store's response to `request`: each step keeps the record with more stores.
void MergeRecords(const v1::GetLoadRequest& request, v1::GetLoadResponse other,
                  v1::GetLoadResponse* merged);

}  // namespace kvd::monitor
