#include "mapreduce/sql/executor/shuffle.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "mapreduce/dataflow/partitioners.h"
#include "mapreduce/sql/executor/base/least_pairs.h"
#include "mapreduce/sql/executor/join_matcher.h"
#include "mapreduce/sql/executor/splitters.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

// For a larger LIMIT, a task sorts all its rows.
constexpr uint64_t kTopRowsMax = 100'000;

Expressions KeysAndColumns(const ShuffleSink& sink) {
  Expressions all;
  for (const SortKey& key : sink.keys) all.push_back(key.expression);
  all.insert(all.end(), sink.columns.begin(), sink.columns.end());
  return all;
}

class WindowPartitioner final : public mapreduce::Partitioner {
 public:
  uint32_t PartitionOf(std::string_view key, uint32_t partitions) const override {
    return mapreduce::HashPartitioner().PartitionOf(PartitionKeyOf(key), partitions);
  }
};

class ShuffleWriter final : public OutputConsumer {
 public:
  // `partition_keys` is set for a WindowSink.
  ShuffleWriter(const ShuffleSink& sink, std::optional<uint32_t> partition_keys,
                const TaskContext& task)
      : sink_(sink),
        partition_keys_(partition_keys),
        task_(task),
        inputs_(KeysAndColumns(sink), task) {}

  // `ranges` is set for a RangeSink.
  absl::Status Open(std::optional<mapreduce::RangePartitioner> ranges) {
    ranges_ = std::move(ranges);
    mapreduce::MapOutputOptions options = task_.options.output;
    options.partitioner = &partitioner_;
    if (partition_keys_) options.partitioner = &window_partitioner_;
    if (ranges_) options.partitioner = &*ranges_;
    auto output = mapreduce::MapOutput::Create(std::move(options));
    if (!output.ok()) return output.status();
    output_ = *std::move(output);
    return absl::OkStatus();
  }

  absl::Status Push(const Batch& batch) override {
    absl::Status status = inputs_.Evaluate(batch);
    const std::vector<const Value*>& columns = inputs_.result().columns;
    for (size_t row = 0; row < batch.rows && status.ok(); ++row) {
      if (sink_.limit == 0 || (sink_.keys.empty() && rows_++ == sink_.limit)) return Satisfied();
      if (!MakeKey(row) || !candidates_.Admits(key_)) continue;
      value_.assign(1, sink_.right ? kRightTag : kLeftTag);
      for (size_t i = sink_.keys.size(); i < columns.size(); ++i)
        AppendValue(columns[i][row], &value_);
      bool selects = !sink_.keys.empty() && sink_.limit <= kTopRowsMax;
      status = selects ? AddCandidate() : output_->Emit(key_, value_);
    }
    return status;
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override {
    if (absl::Status status = EmitCandidates(); !status.ok()) return status;
    return output_->Finish();
  }

 private:
  // False: the row is of a join's right side, and its NULL key matches nothing.
  bool MakeKey(size_t row) {
    key_.clear();
    if (partition_keys_) {
      value_.clear();
      inputs_.AppendKeys(row, *partition_keys_, &value_);
      Writer(&key_).Fixed32(static_cast<uint32_t>(value_.size()));
      key_ += value_;
    }
    for (size_t i = partition_keys_.value_or(0); i < sink_.keys.size(); ++i) {
      const Value& value = inputs_.result().columns[i][row];
      if (sink_.right && value.is_null()) return false;
      AppendKey(sink_.keys[i].expression->type, value, sink_.keys[i].order, &key_);
    }
    return true;
  }

  absl::Status AddCandidate() {
    candidates_.Add(key_, value_);
    if (candidates_.bytes() <= task_.settings.memory_bytes / 2) return absl::OkStatus();
    candidates_.Select();
    return candidates_.bytes() <= task_.settings.memory_bytes / 4 ? absl::OkStatus()
                                                                  : EmitCandidates();
  }

  absl::Status EmitCandidates() {
    for (const auto& [key, value] : candidates_.Take()) {
      if (absl::Status status = output_->Emit(key, value); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  const ShuffleSink& sink_;
  const std::optional<uint32_t> partition_keys_;
  const TaskContext& task_;
  Projection inputs_;
  mapreduce::HashPartitioner partitioner_;
  WindowPartitioner window_partitioner_;
  std::optional<mapreduce::RangePartitioner> ranges_;
  std::unique_ptr<mapreduce::MapOutput> output_;
  std::string key_;
  std::string value_;
  uint64_t rows_ = 0;
  LeastPairs candidates_{sink_.limit};  // only with a small limit
};

absl::StatusOr<std::unique_ptr<OutputConsumer>> OpenShuffle(
    const ShuffleSink& sink, std::optional<uint32_t> partition_keys, TaskContext& task,
    std::optional<mapreduce::RangePartitioner> ranges = std::nullopt) {
  auto writer = std::make_unique<ShuffleWriter>(sink, partition_keys, task);
  if (absl::Status opened = writer->Open(std::move(ranges)); !opened.ok()) return opened;
  return writer;
}

}  // namespace

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const ShuffleSink& sink,
                                                         TaskContext& task) {
  return OpenShuffle(sink, std::nullopt, task);
}

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const WindowSink& sink,
                                                         TaskContext& task) {
  return OpenShuffle(sink.shuffle, sink.partition_keys, task);
}

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const RangeSink& sink, TaskContext& task) {
  auto ranges = ReadSplitters(sink.splitters, task);
  if (!ranges.ok()) return ranges.status();
  return OpenShuffle(sink.shuffle, std::nullopt, task, *std::move(ranges));
}

absl::Status RunSource(const SortedSource& source, TaskContext& task, Consumer* next) {
  return task.ReadStages({source.stage}, [&](mapreduce::PairStream* in) {
    RowBuffer rows(source.width);
    absl::Status status;
    for (uint64_t row = 0; status.ok() && row < source.offset + source.limit && in->Next(); ++row) {
      if (row < source.offset) continue;
      status = in->value().empty() ? MalformedRow() : rows.AddEncoded(in->value().substr(1));
      if (status.ok() && rows.full()) status = rows.Flush(next);
    }
    return status.ok() ? rows.Flush(next) : status;
  });
}

}  // namespace kvd::sql
