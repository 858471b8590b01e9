#include "mapreduce/sql/executor/merge_join.h"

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
  MergeJoin(const Join& join, TaskContext& task, Consumer* next)
      : task_(task),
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
        status = in->value()[0] == kRightTag ? AddRight(in->value()) : AddLeft(in->value());
    }
    return status.ok() && in->status().ok() ? left_.Flush(this) : status;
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

}  // namespace

absl::Status RunMergeJoin(const JoinSource& source, TaskContext& task, Consumer* next) {
  MergeJoin join(source.join, task, next);
  return task.ReadStages({source.join.right_stage, source.left_stage},
                         [&join](mapreduce::PairStream* in) { return join.Run(in); });
}

}  // namespace kvd::sql
