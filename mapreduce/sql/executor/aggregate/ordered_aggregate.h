// Computes an ordered aggregate from the values of one group, which arrive in their order. Used by
// one thread.
#pragma once

#include <cstdint>
#include <string>

#include "mapreduce/sql/executor/aggregate/accumulators.h"

namespace kvd::sql {

class OrderedState {
 public:
  // `aggregate` outlives it.
  explicit OrderedState(const OrderedAggregate* aggregate) : aggregate_(*aggregate) {}

  // `repeated`: it has the same sort keys as the previous value. `total`: of a percentile, the
  // number of the group's values.
  void Add(const Value& value, int64_t count, bool repeated, int64_t total,
           AccumulatorStates& states);
  // Resets the state. The result's bytes are in the context.
  Value Take(AccumulatorStates& states, Context& context);

 private:
  void AddRanked(const Value& value, int64_t count, int64_t total, AccumulatorStates& states);
  void AddCounted(const Value& value, int64_t count, bool repeated);
  void AddText(const Value& value, int64_t count);

  const OrderedAggregate& aggregate_;
  int64_t seen_ = 0;
  int64_t most_seen_ = 0;  // of the mode, which has the copies of the current value in `seen_`
  Value state_;
  std::string text_;
};

}  // namespace kvd::sql
