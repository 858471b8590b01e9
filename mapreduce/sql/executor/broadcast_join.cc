#include "mapreduce/sql/executor/broadcast_join.h"

#include <algorithm>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/sql/executor/join_matcher.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

class BroadcastJoinOperator final : public Consumer {
 public:
  BroadcastJoinOperator(const BroadcastJoinStep& step, TaskContext& task, Consumer* next)
      : step_(step),
        task_(task),
        keys_(step.keys, task),
        matcher_(step.join, task, next),
        right_(step.join.right_width) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status;
    if (!std::exchange(loaded_, true))
      status = task_.ReadStages({step_.join.right_stage}, [this](auto* in) { return Load(in); });
    if (status.ok()) status = keys_.Evaluate(batch);
    if (!status.ok()) return status;
    ranges_.resize(batch.rows);
    for (size_t row = 0; row < batch.rows; ++row) {
      key_.clear();
      keys_.AppendKeys(row, step_.keys.size(), &key_);
      auto found = index_.find(ToAbsl(key_));
      ranges_[row] = found == index_.end() ? RowRange() : found->second;
    }
    matcher_.Begin(batch);
    status = matcher_.Match(right_, ranges_);
    return status.ok() ? matcher_.End() : status;
  }

 private:
  absl::Status Load(mapreduce::PairStream* in) {
    // The planner knows the size of the stored rows, which expressions can enlarge.
    uint64_t bytes_max = std::max<uint64_t>(4 * task_.settings.memory_bytes, 64 << 20);
    while (in->Next()) {
      auto found = index_.find(ToAbsl(in->key()));
      if (found == index_.end()) {
        std::string_view key = key_bytes_.Copy(in->key()).bytes();
        found = index_.emplace(ToAbsl(key), RowRange{right_.rows()}).first;
      } else if (matcher_.needs_one_row()) {
        continue;
      }
      if (absl::Status added = right_.Add(in->value()); !added.ok()) return added;
      found->second.end = right_.rows();
      if (right_.bytes() + key_bytes_.used_bytes() <= bytes_max) continue;
      return absl::ResourceExhaustedError(absl::StrCat(
          "the broadcast side of a join exceeds ", bytes_max >> 20,
          " MiB: raise limits.memory_bytes (kvctl: --memory-mb), or store that side as a table"));
    }
    return absl::OkStatus();
  }

  const BroadcastJoinStep& step_;
  TaskContext& task_;
  Projection keys_;
  JoinMatcher matcher_;
  bool loaded_ = false;
  RightRows right_;  // in the order of their keys
  Arena key_bytes_;
  absl::flat_hash_map<absl::string_view, RowRange> index_;
  std::vector<RowRange> ranges_;
  std::string key_;
};

}  // namespace

std::unique_ptr<Consumer> MakeStep(const BroadcastJoinStep& step, TaskContext& task,
                                   Consumer* next) {
  return std::make_unique<BroadcastJoinOperator>(step, task, next);
}

}  // namespace kvd::sql
