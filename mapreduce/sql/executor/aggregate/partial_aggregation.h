// Aggregates the rows of one task, and shuffles the partial results by group.
//
//   group key                            ->  the result of each accumulator
//   group key, number (2 B), sort keys   ->  a count and a value of that ordered aggregate
//
// A group's pairs therefore arrive together: the accumulators first, then each ordered aggregate's
// values in their order. No aggregate needs all values of a group in memory.
#pragma once

#include <memory>
#include <string>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

inline constexpr size_t kOrderedNumberBytes = 2;

// The keys, the arguments of the accumulators, then the sort keys of the ordered aggregates.
Expressions InputsOf(const Aggregation& aggregation);
// Appends the part of a key that follows the group key. `columns` are the aggregate's sort keys.
void AppendOrderedKey(const Aggregation& aggregation, size_t number, const Value* const* columns,
                      size_t row, std::string* out);

// The arguments outlive the result.
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const AggregateSink& sink,
                                                         TaskContext& task);
absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const SeededAggregateSink& sink,
                                                         TaskContext& task);

}  // namespace kvd::sql
