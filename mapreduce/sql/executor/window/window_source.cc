#include "mapreduce/sql/executor/window/window_source.h"

#include <algorithm>
#include <deque>
#include <string>

#include "mapreduce/sql/executor/window/frame_edge.h"
#include "mapreduce/sql/executor/window/sliding_aggregate.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

class WindowColumn {
 public:
  WindowColumn(const WindowFunction* function, SortOrder order, PartitionRows* rows)
      : function_(*function),
        rows_(*rows),
        start_(&function->frame.start, /*is_end=*/false, order, rows),
        end_(&function->frame.end, /*is_end=*/true, order, rows),
        values_(rows),
        aggregate_(function, rows) {}

  // For the rows of a partition in their order. The result is valid until the next call.
  Value Compute(int64_t position, const Value* row) {
    const int64_t start = start_.Find(position, row);
    const int64_t end = std::max(start, end_.Find(position, row));
    switch (function_.kind) {
      case WindowFunction::Kind::kRowsBefore: return Value::Integer(start);
      case WindowFunction::Kind::kRowsThrough: return Value::Integer(end);
      case WindowFunction::Kind::kPeerGroup: return Value::Integer(rows_.PeerGroupOf(row));
      case WindowFunction::Kind::kNthValue:
        return function_.nth <= end - start ? ArgumentAt(start + function_.nth - 1) : Value();
      case WindowFunction::Kind::kLastValue: return start < end ? ArgumentAt(end - 1) : Value();
      case WindowFunction::Kind::kAggregate: break;
    }
    return aggregate_.Compute(start, end);
  }

  void Rewind() {
    start_.Rewind();
    end_.Rewind();
    values_.Rewind();
    aggregate_.Rewind();
  }
  const Context& context() const { return aggregate_.context(); }

 private:
  Value ArgumentAt(int64_t position) { return values_.At(position)[function_.argument->number]; }

  const WindowFunction& function_;
  const PartitionRows& rows_;
  FrameEdge start_;
  FrameEdge end_;
  PartitionRows::Cursor values_;
  SlidingAggregate aggregate_;
};

class WindowOperator {
 public:
  WindowOperator(const WindowSource& source, TaskContext& task, Consumer* next)
      : source_(source),
        task_(task),
        next_(next),
        partition_(source.width, task),
        current_(&partition_),
        out_(source.kept + source.functions.size()) {
    for (const WindowFunction& function : source.functions)
      columns_.emplace_back(&function, source.order, &partition_);
  }

  absl::Status Run(mapreduce::PairStream* in) {
    std::string key;
    int64_t peer_group = 0;
    absl::Status status;
    while (status.ok() && in->Next()) {
      if (in->key().size() < kPartitionLengthBytes || in->value().empty()) return MalformedRow();
      if (in->key() != key) {
        if (PartitionKeyOf(in->key()) != PartitionKeyOf(key)) {
          status = EndPartition();
          peer_group = 0;
        }
        key = in->key();
        ++peer_group;
      }
      if (status.ok()) status = partition_.Add(in->value().substr(1), peer_group);
    }
    status.Update(in->status());
    if (status.ok()) status = EndPartition();
    return status.ok() ? Flush() : status;
  }

 private:
  absl::Status EndPartition() {
    absl::Status status = partition_.Seal();
    Arena& arena = out_.context().arena;
    for (int64_t position = 0; position < partition_.size() && status.ok(); ++position) {
      const Value* row = current_.At(position);
      size_t out = out_.AddRow(), at = 0;
      for (; at < source_.kept; ++at) out_.At(out, at) = arena.Keep(row[at]);
      for (WindowColumn& column : columns_)
        out_.At(out, at++) = arena.Keep(column.Compute(position, row));
      if (out_.full()) status = Flush();
    }
    current_.Rewind();
    for (WindowColumn& column : columns_) column.Rewind();
    partition_.Clear();
    return status;
  }

  absl::Status Flush() {
    absl::Status status = partition_.status();
    for (const WindowColumn& column : columns_) status.Update(StatusOf(column.context()));
    if (status.ok()) status = task_.options.pause();
    return status.ok() ? out_.Flush(next_) : status;
  }

  const WindowSource& source_;
  const TaskContext& task_;
  Consumer* const next_;
  PartitionRows partition_;
  PartitionRows::Cursor current_;
  std::deque<WindowColumn> columns_;
  RowBuffer out_;
};

}  // namespace

absl::Status RunSource(const WindowSource& source, TaskContext& task, Consumer* next) {
  WindowOperator windows(source, task, next);
  return task.ReadStages({source.stage},
                         [&](mapreduce::PairStream* in) { return windows.Run(in); });
}

}  // namespace kvd::sql
