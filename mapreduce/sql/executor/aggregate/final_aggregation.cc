#include "mapreduce/sql/executor/aggregate/final_aggregation.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mapreduce/sql/executor/aggregate/ordered_aggregate.h"
#include "mapreduce/sql/executor/aggregate/partial_aggregation.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

class FinalAggregation {
 public:
  FinalAggregation(const Aggregation& aggregation, Consumer* next)
      : aggregation_(aggregation),
        next_(next),
        accumulated_(aggregation.accumulators.size()),
        rows_(aggregation.keys.size() + accumulated_.size() + aggregation.ordered.size()) {
    for (const OrderedAggregate& ordered : aggregation.ordered) ordered_.emplace_back(&ordered);
  }

  absl::Status Run(mapreduce::PairStream* in) {
    // Without keys there is one group, even of no rows.
    bool open = aggregation_.keys.empty();
    while (in->Next()) {
      std::string_view key = in->key();
      // No group's key is a prefix of another's, and a group begins with the pairs of that key.
      if (!open || !key.starts_with(group_)) {
        if (absl::Status ended = open ? EndGroup() : absl::OkStatus(); !ended.ok()) return ended;
        group_ = key;
        open = true;
      }
      Reader values(in->value());
      if (key.size() == group_.size()) {
        MergeAccumulators(values);
      } else if (!AddOrdered(key.substr(group_.size()), values)) {
        return MalformedRow();
      }
      if (!values.Done()) return MalformedRow();
    }
    absl::Status status = open && in->status().ok() ? EndGroup() : in->status();
    return status.ok() ? rows_.Flush(next_) : status;
  }

 private:
  void MergeAccumulators(Reader& values) {
    Value* state = accumulated_.data();
    for (const Accumulator& accumulator : aggregation_.accumulators)
      states_.Merge(accumulator.kind, accumulator.argument->type, state++, TakeValue(values));
  }

  bool AddOrdered(std::string_view suffix, Reader& values) {
    if (suffix.size() < kOrderedNumberBytes) return false;
    size_t index = size_t{static_cast<uint8_t>(suffix[0])} << 8 | static_cast<uint8_t>(suffix[1]);
    if (index >= ordered_.size()) return false;
    int64_t count = TakeValue(values).integer;
    int64_t total =
        accumulated_.empty() ? 0 : accumulated_[aggregation_.ordered[index].count].integer;
    ordered_[index].Add(TakeValue(values), count, suffix == last_suffix_, total, states_);
    last_suffix_ = suffix;
    return true;
  }

  absl::Status EndGroup() {
    Context& context = rows_.context();
    size_t row = rows_.AddRow(), column = 0;
    std::string_view keys = group_;
    for (const ExpressionPtr& key : aggregation_.keys)
      rows_.At(row, column++) = TakeKey(key->type, &keys, context.arena);
    for (size_t i = 0; i < accumulated_.size(); ++i) {
      const Accumulator& accumulator = aggregation_.accumulators[i];
      rows_.At(row, column++) = context.arena.Keep(states_.Result(
          accumulator.kind, accumulator.argument->type, std::exchange(accumulated_[i], {})));
    }
    for (OrderedState& ordered : ordered_) rows_.At(row, column++) = ordered.Take(states_, context);
    if (context.failed() || states_.context().failed())
      return StatusOf(context.failed() ? context : states_.context());
    states_.Clear();
    last_suffix_.clear();
    return rows_.full() ? rows_.Flush(next_) : absl::OkStatus();
  }

  const Aggregation& aggregation_;
  Consumer* const next_;
  AccumulatorStates states_;
  // Of the current group.
  std::string group_;
  std::string last_suffix_;
  std::vector<Value> accumulated_;
  std::vector<OrderedState> ordered_;
  RowBuffer rows_;
};

}  // namespace

PairOperator MakeFinalAggregation(const Aggregation& aggregation, Consumer* next) {
  return std::bind_front(&FinalAggregation::Run,
                         std::make_shared<FinalAggregation>(aggregation, next));
}

absl::Status RunSource(const AggregateSource& source, TaskContext& task, Consumer* next) {
  return task.ReadStages({source.stage}, MakeFinalAggregation(source.aggregation, next));
}

}  // namespace kvd::sql
