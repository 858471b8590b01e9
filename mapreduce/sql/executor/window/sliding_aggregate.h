// An aggregate over a frame that moves forward, in constant amortised time for each row. Used by
// one thread.
//
// No value is ever subtracted, so it also serves min, max and sums of doubles. The frame is divided
// at `middle_`. The back part has one running total. The front part has the totals of its suffixes.
// When the frame's start passes the middle, the back becomes the front. Both parts are divided into
// chunks, and only the first chunk has a total for each row: a frame need not fit into memory.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "mapreduce/sql/executor/aggregate/accumulators.h"
#include "mapreduce/sql/executor/window/partition_rows.h"

namespace kvd::sql {

class SlidingAggregate {
 public:
  // Both outlive it.
  SlidingAggregate(const WindowFunction* function, PartitionRows* rows)
      : function_(*function), entering_(rows), leaving_(rows) {}

  // Of the rows [start, end). Neither bound falls. The result is valid until the next call.
  Value Compute(int64_t start, int64_t end);
  // For the next partition.
  void Rewind();
  // It has the error of a sum that has overflowed.
  const Context& context() const { return states_.context(); }

 private:
  // A partial result that owns its bytes.
  struct Total {
    Value Get() const { return value.has_bytes() ? Value::Bytes(bytes) : value; }
    Value value;
    std::string bytes;
  };
  struct Chunk {
    int64_t end = 0;
    size_t bytes = 0;
    Total total;  // in the back: of its rows; in the front: of the later chunks
  };

  Value TotalOfRow(const Value* row) const;
  // `into` may be the owner of `a` or `b`.
  void Combine(const Value& a, const Value& b, Total* into);
  void Extend(int64_t end);
  void TurnBackIntoFront();
  // The total of the rows from `start` to the middle.
  Value Suffix(int64_t start);

  const WindowFunction& function_;
  PartitionRows::Cursor entering_;
  PartitionRows::Cursor leaving_;
  AccumulatorStates states_;
  int64_t middle_ = 0;
  int64_t end_ = 0;
  std::deque<Chunk> front_;
  std::deque<Chunk> back_;
  Total back_total_;
  // For the rows that precede `suffixes_end_`, which is the end of a chunk.
  std::vector<Total> suffixes_;
  int64_t suffixes_end_ = 0;
  Total result_;
};

}  // namespace kvd::sql
