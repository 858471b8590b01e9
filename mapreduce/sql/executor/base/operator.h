// The interface between the operators of a task. A source pushes batches through the steps to the
// sink. The batches depend on the input rows alone, so that all attempts write the same bytes.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "mapreduce/dataflow/pairs.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/sql/executor/base/task_options.h"
#include "mapreduce/sql/expression/evaluator.h"
#include "mapreduce/sql/program/program.h"

namespace kvd::sql {

// An operator that reads sorted pairs. It can be called for several streams, unless it has failed.
using PairOperator = std::function<absl::Status(mapreduce::PairStream*)>;

// The state that the operators of a task share.
struct TaskContext {
  Context NewContext() const {
    return {.zone = zone, .now = settings.now, .used_zones = &used_zones};
  }
  // Merges the outputs of earlier stages. Pairs of equal keys come in the order of `stages`.
  absl::Status ReadStages(const std::vector<uint32_t>& stages, const PairOperator& read);

  const TaskOptions& options;
  ProgramSettings settings;
  absl::TimeZone zone;
  mapreduce::WriteBudget& disk;
  std::vector<mapreduce::BadRecordPayload> skipped;
  std::map<std::string, int64_t> doubts;  // see doubt_counters.h
  mutable std::vector<absl::TimeZone> used_zones;
};

class Consumer {
 public:
  virtual ~Consumer() = default;
  // The batch has 1 to kBatchRowsMax rows, and is valid only during the call. After an error for
  // which IsExpressionError holds, further batches may follow. Any other status ends the task.
  virtual absl::Status Push(const Batch& batch) = 0;
};

class OutputConsumer : public Consumer {
 public:
  virtual absl::StatusOr<mapreduce::BlockFileInfo> Finish() = 0;
};

// The sink has reached its limit, and needs no further rows.
absl::Status Satisfied();
bool IsSatisfied(const absl::Status& status);

// The context's error, if any.
absl::Status StatusOf(const Context& context);
// Whether a Projection has failed for a value of its batch.
bool IsExpressionError(const absl::Status& status);
absl::Status MalformedRow();

// Evaluates several expressions over the same batches.
class Projection {
 public:
  Projection(const Expressions& expressions, const TaskContext& task);
  // Invalidates the earlier result.
  absl::Status Evaluate(const Batch& batch);
  const Batch& result() const { return result_; }
  // Appends the keys of the first columns of a row.
  void AppendKeys(size_t row, size_t columns, std::string* out) const;

 private:
  Context context_;
  std::vector<Evaluator> evaluators_;
  std::vector<Type> types_;
  Batch result_;
};

// Collects rows, and passes them on as batches.
class RowBuffer {
 public:
  explicit RowBuffer(size_t width) : columns_(width) {}

  // Returns the number of a new row, all of whose values the caller must set.
  size_t AddRow() {
    if (rows_ == capacity_) Grow();
    return rows_++;
  }
  Value& At(size_t row, size_t column) { return columns_[column][row]; }
  // Adds a row of the encoding in row_codec.h.
  absl::Status AddEncoded(std::string_view encoded);
  void Truncate(size_t rows) { rows_ = rows; }

  size_t rows() const { return rows_; }
  bool full() const { return rows_ >= kBatchRowsMax || context_.arena.used_bytes() >= kFullBytes; }
  // Its arena lasts until the next Flush.
  Context& context() { return context_; }
  // From row `first` on, as many as fit into a batch.
  Batch View(size_t first = 0) const;
  absl::Status Flush(Consumer* next);

 private:
  static constexpr size_t kFullBytes = 256 << 10;
  void Grow();

  std::vector<std::vector<Value>> columns_;
  size_t rows_ = 0;
  size_t capacity_ = 0;
  Context context_;
};

}  // namespace kvd::sql
