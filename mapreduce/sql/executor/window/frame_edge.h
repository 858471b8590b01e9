// Follows one bound of a window frame through a partition. Used by one thread.
#pragma once

#include "mapreduce/sql/executor/window/partition_rows.h"

namespace kvd::sql {

class FrameEdge {
 public:
  // `bound` and `rows` outlive it.
  FrameEdge(const FrameBound* bound, bool is_end, SortOrder order, PartitionRows* rows)
      : bound_(*bound), is_end_(is_end), order_(order), rows_(*rows), cursor_(rows) {}

  // The position of the frame's first row, or of the row after its last. It never falls. Call it
  // for the rows of a partition in their order.
  int64_t Find(int64_t position, const Value* row);
  // For the next partition.
  void Rewind();

 private:
  // Negative if `other` precedes the bound of `row`, and zero if it is on it.
  int CompareToBound(const Value* other, const Value* row) const;

  const FrameBound& bound_;
  const bool is_end_;
  const SortOrder order_;
  const PartitionRows& rows_;
  PartitionRows::Cursor cursor_;
  int64_t edge_ = 0;
};

}  // namespace kvd::sql
