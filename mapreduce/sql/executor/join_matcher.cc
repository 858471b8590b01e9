#include "mapreduce/sql/executor/join_matcher.h"

#include "mapreduce/sql/program/row_codec.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {

absl::Status RightRows::Add(std::string_view tagged) {
  Reader reader(tagged.substr(1));
  for (size_t i = 0; i < width_; ++i) values_.push_back(arena_.Keep(TakeValue(reader)));
  ++rows_;
  return reader.Done() ? absl::OkStatus() : MalformedRow();
}

void RightRows::Clear() {
  rows_ = 0;
  values_.clear();
  arena_.Clear();
}

JoinMatcher::JoinMatcher(const Join& join, const TaskContext& task, Consumer* next)
    : join_(join), task_(task), next_(next), pairs_(join.left_width + join.right_width) {
  if (join.condition != nullptr) condition_.emplace(Expressions{join.condition}, task);
}

void JoinMatcher::Begin(const Batch& left) {
  // An error may have left pairs of the previous batch.
  pairs_.Truncate(0);
  left_of_pair_.clear();
  left_ = left;
  matched_.assign(left.rows, Value::Boolean(false));
}

void JoinMatcher::AddPair(uint32_t left, const Value* right) {
  size_t row = pairs_.AddRow();
  for (size_t i = 0; i < join_.left_width; ++i) pairs_.At(row, i) = left_.columns[i][left];
  for (size_t i = 0; i < join_.right_width; ++i)
    pairs_.At(row, join_.left_width + i) = right != nullptr ? right[i] : Value();
}

absl::Status JoinMatcher::Match(const RightRows& right, std::span<const RowRange> ranges) {
  KVD_CHECK(ranges.size() == left_.rows);
  for (uint32_t left = 0; left < ranges.size(); ++left) {
    for (size_t row = ranges[left].begin; row < ranges[left].end; ++row) {
      if (needs_one_row()) matched_[left] = Value::Boolean(true);
      if (join_.kind == JoinKind::kMark && matched_[left].is_true()) break;
      AddPair(left, right.Row(row));
      left_of_pair_.push_back(left);
      if (!pairs_.full()) continue;
      if (absl::Status status = FlushPairs(); !status.ok()) return status;
    }
  }
  return FlushPairs();
}

absl::Status JoinMatcher::FlushPairs() {
  KVD_CHECK(left_of_pair_.size() == pairs_.rows());
  if (pairs_.rows() == 0) return absl::OkStatus();
  absl::Status status = task_.options.pause();
  if (status.ok() && condition_) status = condition_->Evaluate(pairs_.View());
  if (!status.ok()) return status;
  size_t kept = 0, width = join_.left_width + join_.right_width;
  for (size_t pair = 0; pair < pairs_.rows(); ++pair) {
    if (condition_ && !condition_->result().columns[0][pair].is_true()) continue;
    Value& matched = matched_[left_of_pair_[pair]];
    if (join_.kind == JoinKind::kSingle && matched.is_true())
      return absl::InvalidArgumentError(
          "more than one row returned by a subquery used as an expression");
    matched = Value::Boolean(true);
    if (join_.kind == JoinKind::kMark) continue;
    for (size_t i = 0; i < width && kept != pair; ++i) pairs_.At(kept, i) = pairs_.At(pair, i);
    ++kept;
  }
  pairs_.Truncate(kept);
  left_of_pair_.clear();
  return pairs_.Flush(next_);
}

absl::Status JoinMatcher::End() {
  if (join_.kind == JoinKind::kInner) return absl::OkStatus();
  if (join_.kind == JoinKind::kMark) {
    left_.columns.push_back(matched_.data());
    return next_->Push(left_);
  }
  for (uint32_t left = 0; left < left_.rows; ++left) {
    if (!matched_[left].is_true()) AddPair(left, nullptr);
  }
  return pairs_.Flush(next_);
}

}  // namespace kvd::sql
