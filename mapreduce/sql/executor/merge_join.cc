#include "mapreduce/sql/executor/merge_join.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "mapreduce/dataflow/merge.h"
#include "mapreduce/dataflow/runs.h"
#include "mapreduce/sql/executor/join_matcher.h"

namespace kvd::sql {
namespace {

// A batch of left rows spans several keys, unless a key has spilled.
class MergeJoin final : public Consumer {
 public:
  // The rows with `right_tag` are the right side of `join`.
  MergeJoin(const Join& join, char right_tag, TaskContext& task, Consumer* next)
      : task_(task),
        right_tag_(right_tag),
        key_bytes_max_(task.settings.memory_bytes / 4),
        matcher_(join, task, next),
        left_(join.left_width),
        right_(join.right_width),
        spilled_part_(join.right_width) {}

  absl::Status Run(mapreduce::PairStream* in) {
    absl::Status status;
    while (status.ok() && in->Next()) {
      if (in->value().empty()) return MalformedRow();
      if (in->key() != key_) status = BeginKey(in->key());
      if (status.ok())
        status = in->value()[0] == right_tag_ ? AddRight(in->value()) : AddLeft(in->value());
    }
    // The last key gives back the disk space of its spilled rows, as the others do.
    if (status.ok() && in->status().ok()) status = left_.Flush(this);
    return status.ok() ? BeginKey("") : status;
  }

  // Receives the batches of `left_`.
  absl::Status Push(const Batch& left) override {
    matcher_.Begin(left);
    absl::Status status = matcher_.Match(right_, ranges_);
    if (status.ok() && spilled_) status = MatchSpilled();
    ranges_.clear();
    return status.ok() ? matcher_.End() : status;
  }

 private:
  absl::Status BeginKey(std::string_view key) {
    constexpr size_t kKeptBytesMax = 256 << 10;
    key_ = key;
    absl::Status status;
    if (spilled_ || right_.bytes() > kKeptBytesMax) status = left_.Flush(this);
    if (left_.rows() == 0) right_.Clear();
    if (spill_ != nullptr) status.Update(FinishSpill());
    if (spilled_) task_.disk.Give(spilled_->info.bytes);
    spilled_.reset();
    key_begin_ = right_.rows();
    bytes_before_key_ = right_.bytes();
    return status;
  }

  absl::Status AddRight(std::string_view row) {
    if (matcher_.needs_one_row() && right_.rows() > key_begin_) return absl::OkStatus();
    if (right_.bytes() - bytes_before_key_ <= key_bytes_max_) return right_.Add(row);
    if (spill_ == nullptr) {
      if (absl::Status earlier = left_.Flush(this); !earlier.ok()) return earlier;
      auto writer = mapreduce::RunWriter::Create(task_.options.output.directory, 1, &task_.disk);
      if (!writer.ok()) return writer.status();
      spill_ = *std::move(writer);
    }
    return spill_->blocks()->Add(0, "", row);
  }

  absl::Status FinishSpill() {
    auto run = std::exchange(spill_, nullptr)->Finish();
    if (!run.ok()) return run.status();
    spilled_ = *std::move(run);
    return absl::OkStatus();
  }

  absl::Status AddLeft(std::string_view row) {
    absl::Status status = spill_ != nullptr ? FinishSpill() : absl::OkStatus();
    if (status.ok()) status = left_.AddEncoded(row.substr(1));
    ranges_.push_back({key_begin_, right_.rows()});
    return status.ok() && left_.full() ? left_.Flush(this) : status;
  }

  // Reads the spilled rows once for the whole batch.
  absl::Status MatchSpilled() {
    mapreduce::SourcePairs rows(spilled_->Partition(0));
    absl::Status status;
    for (bool more = true; more && status.ok();) {
      spilled_part_.Clear();
      while (status.ok() && spilled_part_.bytes() <= key_bytes_max_ && (more = rows.Next()))
        status = spilled_part_.Add(rows.value());
      ranges_.assign(ranges_.size(), {0, spilled_part_.rows()});
      status.Update(rows.status());
      if (status.ok()) status = matcher_.Match(spilled_part_, ranges_);
    }
    return status;
  }

  TaskContext& task_;
  const char right_tag_;
  const uint64_t key_bytes_max_;  // of the right rows of one key in memory
  JoinMatcher matcher_;
  RowBuffer left_;
  std::vector<RowRange> ranges_;  // for each row of `left_`
  RightRows right_;

  // Of the current key.
  std::string key_;
  size_t key_begin_ = 0;
  size_t bytes_before_key_ = 0;
  std::unique_ptr<mapreduce::RunWriter> spill_;  // until its first left row
  std::optional<mapreduce::Run> spilled_;
  RightRows spilled_part_;
};

// Receives the right rows of a full join with their marks, and completes those without a match.
class UnmatchedRows final : public Consumer {
 public:
  UnmatchedRows(const Join& join, Consumer* next)
      : join_(join), next_(next), rows_(join.left_width + join.right_width) {}

  absl::Status Push(const Batch& batch) override {
    for (size_t row = 0; row < batch.rows; ++row) {
      if (batch.columns.back()[row].is_true()) continue;
      size_t out = rows_.AddRow();
      for (size_t i = 0; i < join_.left_width; ++i) rows_.At(out, i) = {};
      for (size_t i = 0; i < join_.right_width; ++i)
        rows_.At(out, join_.left_width + i) = batch.columns[i][row];
    }
    return rows_.Flush(next_);
  }

 private:
  const Join& join_;
  Consumer* const next_;
  RowBuffer rows_;
};

absl::Status JoinStages(const JoinSource& source, char right_tag, TaskContext& task,
                        Consumer* next) {
  MergeJoin join(source.join, right_tag, task, next);
  return task.ReadStages({source.join.right_stage, source.left_stage},
                         [&join](mapreduce::PairStream* in) { return join.Run(in); });
}

}  // namespace

PairOperator MakeMergeJoin(const Join& join, TaskContext& task, Consumer* next) {
  return std::bind_front(&MergeJoin::Run, std::make_shared<MergeJoin>(join, kRightTag, task, next));
}

absl::Status RunSource(const JoinSource& source, TaskContext& task, Consumer* next) {
  return JoinStages(source, kRightTag, task, next);
}

absl::Status RunSource(const FullJoinSource& source, TaskContext& task, Consumer* next) {
  if (absl::Status joined = RunSource(source.left_join, task, next); !joined.ok()) return joined;
  const auto& [left_stage, join] = source.left_join;
  const Join mirrored{JoinKind::kMark, join.right_width, join.left_width, left_stage,
                      source.mirrored};
  UnmatchedRows unmatched(join, next);
  return JoinStages({join.right_stage, mirrored}, kLeftTag, task, &unmatched);
}

}  // namespace kvd::sql
