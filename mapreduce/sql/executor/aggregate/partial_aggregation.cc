#include "mapreduce/sql/executor/aggregate/partial_aggregation.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/executor/aggregate/accumulators.h"
#include "mapreduce/sql/executor/aggregate/group_table.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

class PartialAggregation final : public OutputConsumer {
 public:
  PartialAggregation(const Aggregation& aggregation, const TaskContext& task)
      : aggregation_(aggregation),
        inputs_(InputsOf(aggregation), task),
        table_(task.options.output, task.settings.memory_bytes,
               [this](std::string_view suffix, const Value* states, std::string* out) {
                 return Encode(suffix, states, out);
               }) {}

  absl::Status Push(const Batch& batch) override {
    if (absl::Status status = inputs_.Evaluate(batch); !status.ok()) return status;
    // Without keys, all rows have the same entry.
    size_t groups = aggregation_.keys.empty() ? 1 : batch.rows;
    group_keys_.Clear();
    for (size_t row = 0; row < groups; ++row) {
      inputs_.AppendKeys(row, aggregation_.keys.size(), &group_keys_.bytes);
      group_keys_.EndKey();
    }
    absl::Status status = Find(&group_keys_, aggregation_.accumulators.size());
    if (!status.ok()) return status;
    found_.resize(batch.rows, found_[0]);
    const Value* const* column = inputs_.result().columns.data() + aggregation_.keys.size();
    for (size_t i = 0; i < aggregation_.accumulators.size(); ++i) Accumulate(i, *column++);
    for (size_t i = 0; i < aggregation_.ordered.size() && status.ok(); ++i) {
      status = AddOrdered(i, batch.rows, column);
      column += aggregation_.ordered[i].order.size();
    }
    return status.ok() ? StatusOf(states_.context()) : status;
  }

  absl::Status AddEmptyGroups(std::span<const std::string> groups) {
    if (groups.empty()) return absl::OkStatus();
    group_keys_.Clear();
    for (const std::string& group : groups) {
      group_keys_.bytes += group;
      group_keys_.EndKey();
    }
    return Find(&group_keys_, aggregation_.accumulators.size());
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override { return table_.Finish(); }

 private:
  struct Keys {
    void Clear() {
      bytes.clear();
      ends.clear();
    }
    void EndKey(size_t suffix_bytes = 0) { ends.emplace_back(bytes.size(), suffix_bytes); }

    std::string bytes;
    std::vector<std::pair<size_t, size_t>> ends;  // and the bytes that follow the group's key
    std::vector<GroupTable::Key> list;            // set by Find
  };

  absl::Status Find(Keys* keys, size_t states) {
    keys->list.clear();
    size_t begin = 0;
    for (auto [end, suffix_bytes] : keys->ends) {
      if (end - begin > mapreduce::kPairBytesMax) {
        return absl::ResourceExhaustedError(absl::StrCat(
            "the key of a group has ", end - begin, " B, the limit is ", mapreduce::kPairBytesMax));
      }
      keys->list.push_back({{keys->bytes.data() + begin, end - begin},
                            static_cast<uint32_t>(end - begin - suffix_bytes)});
      begin = end;
    }
    size_t bytes = GroupTable::BytesFor(keys->list, states), count = keys->list.size();
    if (table_.IsFull(bytes, count, states_.bytes())) {
      if (absl::Status spilled = table_.Spill(); !spilled.ok()) return spilled;
      states_.Clear();
    }
    table_.Reserve(bytes, count);
    found_.resize(count);
    table_.Find(keys->list, states, found_.data());
    return absl::OkStatus();
  }

  void Accumulate(size_t index, const Value* values) {
    Accumulator::Kind kind = aggregation_.accumulators[index].kind;
    Type type = aggregation_.accumulators[index].argument->type;
    for (size_t row = 0, rows = found_.size(); row < rows; ++row) {
      if (!values[row].is_null()) states_.Add(kind, type, found_[row] + index, values[row]);
    }
  }

  absl::Status AddOrdered(size_t index, size_t rows, const Value* const* columns) {
    const std::vector<SortKey>& order = aggregation_.ordered[index].order;
    const Value* values = columns[order.size() - 1];
    std::string& bytes = value_keys_.bytes;
    value_keys_.Clear();
    for (size_t row = 0; row < rows; ++row) {
      if (values[row].is_null()) continue;
      bytes.append(group_keys_.list[aggregation_.keys.empty() ? 0 : row].bytes);
      size_t suffix = bytes.size();
      AppendOrderedKey(aggregation_, index, columns, row, &bytes);
      value_keys_.EndKey(bytes.size() - suffix);
    }
    if (value_keys_.ends.empty()) return absl::OkStatus();
    if (absl::Status status = Find(&value_keys_, 2); !status.ok()) return status;
    Type type = order.back().expression->type;
    for (size_t row = 0, entry = 0; row < rows; ++row) {
      if (values[row].is_null()) continue;
      Value* states = found_[entry++];
      states_.Add(Accumulator::Kind::kCount, type, states, values[row]);
      states_.Add(Accumulator::Kind::kAny, type, states + 1, values[row]);
    }
    return absl::OkStatus();
  }

  absl::Status Encode(std::string_view suffix, const Value* states, std::string* out) {
    if (!suffix.empty()) {
      AppendValue(states[0], out);
      AppendValue(states[1], out);
      return absl::OkStatus();
    }
    for (const Accumulator& accumulator : aggregation_.accumulators)
      AppendValue(states_.Result(accumulator.kind, accumulator.argument->type, *states++), out);
    return StatusOf(states_.context());
  }

  const Aggregation& aggregation_;
  Projection inputs_;
  AccumulatorStates states_;
  GroupTable table_;
  Keys group_keys_;
  Keys value_keys_;
  std::vector<Value*> found_;  // the states of each key of the last Find
};

absl::StatusOr<std::unique_ptr<OutputConsumer>> StartAggregation(
    const Aggregation& aggregation, std::span<const std::string> groups, TaskContext& task) {
  if (absl::Status room = mapreduce::CheckAddressSpace(2 * task.settings.memory_bytes); !room.ok())
    return room;
  auto sink = std::make_unique<PartialAggregation>(aggregation, task);
  if (absl::Status added = sink->AddEmptyGroups(groups); !added.ok()) return added;
  return sink;
}

}  // namespace

Expressions InputsOf(const Aggregation& aggregation) {
  Expressions inputs = aggregation.keys;
  for (const Accumulator& accumulator : aggregation.accumulators)
    inputs.push_back(accumulator.argument);
  for (const OrderedAggregate& ordered : aggregation.ordered) {
    for (const SortKey& key : ordered.order) inputs.push_back(key.expression);
  }
  return inputs;
}

void AppendOrderedKey(const Aggregation& aggregation, size_t number, const Value* const* columns,
                      size_t row, std::string* out) {
  const std::vector<SortKey>& order = aggregation.ordered[number].order;
  out->append({static_cast<char>(number >> 8), static_cast<char>(number)});
  for (size_t i = 0; i < order.size(); ++i)
    AppendKey(order[i].expression->type, columns[i][row], order[i].order, out);
}

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const AggregateSink& sink,
                                                         TaskContext& task) {
  return StartAggregation(sink.aggregation, {}, task);
}

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const SeededAggregateSink& sink,
                                                         TaskContext& task) {
  return StartAggregation(sink.aggregation, sink.groups, task);
}

}  // namespace kvd::sql
