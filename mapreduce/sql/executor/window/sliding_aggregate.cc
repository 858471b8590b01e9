#include "mapreduce/sql/executor/window/sliding_aggregate.h"

#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::sql {

Value SlidingAggregate::Compute(int64_t start, int64_t end) {
  KVD_CHECK(start <= end && end >= end_);
  Extend(end);
  if (start > middle_) TurnBackIntoFront();
  Combine(start < middle_ ? Suffix(start) : Value(), back_total_.Get(), &result_);
  return result_.Get();
}

void SlidingAggregate::Rewind() {
  entering_.Rewind();
  leaving_.Rewind();
  middle_ = end_ = suffixes_end_ = 0;
  front_.clear();
  back_.clear();
  back_total_.value = {};
}

Value SlidingAggregate::TotalOfRow(const Value* row) const {
  const Value& value = row[function_.argument->number];
  if (function_.accumulator != Accumulator::Kind::kCount) return value;
  return Value::Integer(value.is_null() ? 0 : 1);
}

void SlidingAggregate::Combine(const Value& a, const Value& b, Total* into) {
  const Accumulator::Kind kind = function_.accumulator;
  const Type type = function_.argument->type;
  Value state;
  states_.Merge(kind, type, &state, a);
  states_.Merge(kind, type, &state, b);
  into->value = states_.Result(kind, type, state);
  if (into->value.has_bytes()) into->bytes = into->value.bytes();
  if (states_.bytes() != 0) states_.Clear();
}

void SlidingAggregate::Extend(int64_t end) {
  constexpr size_t kChunkBytes = 64 << 10;
  const bool slides = function_.frame.start.kind != FrameBound::Kind::kUnbounded;
  while (end_ < end) {
    Value value = TotalOfRow(entering_.At(end_++));
    Combine(back_total_.Get(), value, &back_total_);
    if (!slides) continue;
    if (back_.empty() || back_.back().bytes >= kChunkBytes) back_.emplace_back();
    Chunk& chunk = back_.back();
    Combine(chunk.total.Get(), value, &chunk.total);
    chunk.end = end_;
    chunk.bytes += sizeof(Total) + (value.has_bytes() ? value.bytes().size() : 0);
  }
}

void SlidingAggregate::TurnBackIntoFront() {
  front_.swap(back_);
  back_.clear();
  Total later;
  for (auto chunk = front_.rbegin(); chunk != front_.rend(); ++chunk) {
    std::swap(chunk->total, later);
    Combine(later.Get(), chunk->total.Get(), &later);
  }
  back_total_.value = {};
  middle_ = end_;
}

Value SlidingAggregate::Suffix(int64_t start) {
  if (start >= suffixes_end_) {
    while (front_.front().end <= start) front_.pop_front();
    const Chunk& chunk = front_.front();
    suffixes_end_ = chunk.end;
    suffixes_.resize(chunk.end - start);
    int64_t position = start;
    for (Total& total : suffixes_) Combine(TotalOfRow(leaving_.At(position++)), {}, &total);
    Value later = chunk.total.Get();
    for (auto total = suffixes_.rbegin(); total != suffixes_.rend(); ++total) {
      Combine(total->Get(), later, &*total);
      later = total->Get();
    }
  }
  return suffixes_[suffixes_.size() - (suffixes_end_ - start)].Get();
}

}  // namespace kvd::sql
