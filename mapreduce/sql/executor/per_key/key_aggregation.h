// Runs an Aggregation without keys once for each group, if the rows of a group arrive together.
// Used by one thread, and not after an error.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "mapreduce/dataflow/pair_sorter.h"
#include "mapreduce/sql/executor/aggregate/accumulators.h"
#include "mapreduce/sql/executor/per_key/key_task.h"

namespace kvd::sql {

class KeyAggregation final : public Consumer {
 public:
  // All arguments outlive it. `next` receives one row for each group.
  KeyAggregation(const Aggregation* aggregation, KeyTask* task, Consumer* next);

  absl::Status Push(const Batch& batch) override;
  // Adds one partial result to each accumulator.
  void Merge(std::span<const Value> partials);
  absl::Status EndGroup();

 private:
  absl::Status AddOrdered(size_t number, size_t rows, const Value* const* columns);
  // Moves the results of the accumulators to the sorter.
  absl::Status FlushAccumulators();

  const Aggregation& aggregation_;
  Projection inputs_;
  AccumulatorStates states_;
  std::vector<Value> accumulated_;
  mapreduce::PairSorter sorter_;  // of the pairs of partial_aggregation.h
  const PairOperator complete_;
  std::string key_;
  std::string value_;
};

}  // namespace kvd::sql
