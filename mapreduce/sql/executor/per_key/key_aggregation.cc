#include "mapreduce/sql/executor/per_key/key_aggregation.h"

#include <utility>

#include "mapreduce/sql/executor/aggregate/final_aggregation.h"
#include "mapreduce/sql/executor/aggregate/partial_aggregation.h"
#include "mapreduce/sql/program/row_codec.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {

KeyAggregation::KeyAggregation(const Aggregation* aggregation, KeyTask* task, Consumer* next)
    : aggregation_(*aggregation),
      inputs_(InputsOf(*aggregation), task->context()),
      accumulated_(aggregation->accumulators.size()),
      sorter_(task->space()),
      complete_(MakeFinalAggregation(*aggregation, next)) {
  KVD_CHECK(aggregation->keys.empty());
}

absl::Status KeyAggregation::Push(const Batch& batch) {
  absl::Status status = inputs_.Evaluate(batch);
  if (!status.ok()) return status;
  const Value* const* column = inputs_.result().columns.data();
  for (size_t i = 0; i < accumulated_.size(); ++i) {
    const Accumulator& accumulator = aggregation_.accumulators[i];
    for (const Value& value : std::span(*column++, batch.rows)) {
      if (!value.is_null())
        states_.Add(accumulator.kind, accumulator.argument->type, &accumulated_[i], value);
    }
  }
  for (size_t i = 0; i < aggregation_.ordered.size() && status.ok(); ++i) {
    status = AddOrdered(i, batch.rows, column);
    column += aggregation_.ordered[i].order.size();
  }
  // A minimum or maximum keeps the bytes of each value that it has had.
  constexpr size_t kStateBytesMax = 1 << 20;
  return status.ok() && states_.bytes() > kStateBytesMax ? FlushAccumulators() : status;
}

absl::Status KeyAggregation::AddOrdered(size_t number, size_t rows, const Value* const* columns) {
  const OrderedAggregate& ordered = aggregation_.ordered[number];
  const Value* values = columns[ordered.order.size() - 1];
  absl::Status status;
  for (size_t row = 0; row < rows && status.ok(); ++row) {
    if (values[row].is_null()) continue;
    key_.clear();
    value_.clear();
    AppendOrderedKey(aggregation_, number, columns, row, &key_);
    AppendValue(Value::Integer(1), &value_);
    AppendValue(ordered.kind == OrderedAggregate::Kind::kCountDistinct ? Value() : values[row],
                &value_);
    status = sorter_.Add(key_, value_);
  }
  return status;
}

void KeyAggregation::Merge(std::span<const Value> partials) {
  KVD_CHECK(partials.size() == accumulated_.size());
  for (size_t i = 0; i < partials.size(); ++i) {
    const Accumulator& accumulator = aggregation_.accumulators[i];
    states_.Merge(accumulator.kind, accumulator.argument->type, &accumulated_[i], partials[i]);
  }
}

absl::Status KeyAggregation::FlushAccumulators() {
  value_.clear();
  for (size_t i = 0; i < accumulated_.size(); ++i) {
    const Accumulator& accumulator = aggregation_.accumulators[i];
    AppendValue(states_.Result(accumulator.kind, accumulator.argument->type,
                               std::exchange(accumulated_[i], {})),
                &value_);
  }
  if (states_.context().failed()) return StatusOf(states_.context());
  states_.Clear();
  return sorter_.Add("", value_);
}

absl::Status KeyAggregation::EndGroup() {
  absl::Status status = FlushAccumulators();
  return status.ok() ? sorter_.Drain(complete_) : status;
}

}  // namespace kvd::sql
