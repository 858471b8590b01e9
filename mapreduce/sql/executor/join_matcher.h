// The part that all joins share: from pairs of rows with equal keys to the rows of the result.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

// The first byte of each value that a ShuffleSink writes.
inline constexpr char kLeftTag = 'l';
inline constexpr char kRightTag = 'r';

// Rows [begin, end) of RightRows.
struct RowRange {
  size_t begin = 0;
  size_t end = 0;
};

// Decoded rows of a join's right side.
class RightRows {
 public:
  explicit RightRows(size_t width) : width_(width) {}

  absl::Status Add(std::string_view tagged);
  const Value* Row(size_t row) const { return values_.data() + row * width_; }
  size_t rows() const { return rows_; }
  size_t bytes() const { return arena_.used_bytes() + values_.size() * sizeof(Value); }
  void Clear();

 private:
  const size_t width_;
  size_t rows_ = 0;
  std::vector<Value> values_;
  Arena arena_;
};

class JoinMatcher {
 public:
  // All outlive it.
  JoinMatcher(const Join& join, const TaskContext& task, Consumer* next);

  // Whether one right row of each key decides the result.
  bool needs_one_row() const { return join_.kind == JoinKind::kMark && !condition_; }

  // `left` stays valid until End.
  void Begin(const Batch& left);
  // Pairs each left row with its range of `right`. It may be called for several parts of the side.
  absl::Status Match(const RightRows& right, std::span<const RowRange> ranges);
  // Yields the left rows without a match, or all with their marks.
  absl::Status End();

 private:
  // `right` is null for a row without a match.
  void AddPair(uint32_t left, const Value* right);
  absl::Status FlushPairs();

  const Join& join_;
  const TaskContext& task_;
  Consumer* const next_;
  std::optional<Projection> condition_;
  Batch left_;
  std::vector<Value> matched_;  // for each left row
  RowBuffer pairs_;
  std::vector<uint32_t> left_of_pair_;
};

}  // namespace kvd::sql
