#include "mapreduce/sql/executor/steps.h"

#include <optional>
#include <vector>

#include "mapreduce/sql/values/json.h"

namespace kvd::sql {
namespace {

class FilterOperator final : public Consumer {
 public:
  FilterOperator(const FilterStep& step, const TaskContext& task, Consumer* next)
      : condition_({step.condition}, task), next_(next) {}

  absl::Status Push(const Batch& batch) override {
    if (absl::Status status = condition_.Evaluate(batch); !status.ok()) return status;
    const Value* truths = condition_.result().columns[0];
    chosen_.resize(batch.rows);
    size_t count = 0;
    for (uint32_t row = 0; row < batch.rows; ++row) {
      chosen_[count] = row;
      count += static_cast<size_t>(!truths[row].is_null()) & truths[row].integer;
    }
    if (count == 0) return absl::OkStatus();
    if (count == batch.rows) return next_->Push(batch);
    values_.resize(std::max(values_.size(), count * batch.columns.size()));
    Batch kept{count};
    Value* out = values_.data();
    for (const Value* column : batch.columns) {
      kept.columns.push_back(out);
      for (size_t i = 0; i < count; ++i) *out++ = column[chosen_[i]];
    }
    return next_->Push(kept);
  }

 private:
  Projection condition_;
  Consumer* const next_;
  std::vector<uint32_t> chosen_;
  std::vector<Value> values_;
};

class ProjectOperator final : public Consumer {
 public:
  ProjectOperator(const ProjectStep& step, const TaskContext& task, Consumer* next)
      : columns_(step.columns, task), next_(next) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status = columns_.Evaluate(batch);
    return status.ok() ? next_->Push(columns_.result()) : status;
  }

 private:
  Projection columns_;
  Consumer* const next_;
};

class UnnestOperator final : public Consumer {
 public:
  UnnestOperator(const UnnestStep& step, const TaskContext& task, Consumer* next)
      : arrays_({step.array}, task), as_text_(step.as_text), task_(task), next_(next) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status = arrays_.Evaluate(batch);
    size_t width = batch.columns.size();
    if (!rows_) rows_.emplace(width + 1);
    for (size_t row = 0; row < batch.rows && status.ok(); ++row) {
      const Value& array = arrays_.result().columns[0][row];
      if (array.is_null()) continue;
      elements_.arena.Clear();
      std::vector<Value> elements = JsonElements(array, as_text_, elements_);
      status = StatusOf(elements_);
      for (size_t i = 0; i < elements.size() && status.ok(); ++i) {
        size_t out = rows_->AddRow();
        for (size_t column = 0; column < width; ++column)
          rows_->At(out, column) = batch.columns[column][row];
        rows_->At(out, width) = rows_->context().arena.Keep(elements[i]);
        if (rows_->full()) status = Flush();
      }
    }
    return status.ok() ? Flush() : status;
  }

 private:
  absl::Status Flush() {
    absl::Status status = task_.options.pause();
    return status.ok() ? rows_->Flush(next_) : status;
  }

  Projection arrays_;
  const bool as_text_;
  const TaskContext& task_;
  Consumer* const next_;
  Context elements_;
  std::optional<RowBuffer> rows_;
};

}  // namespace

std::unique_ptr<Consumer> MakeStep(const FilterStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<FilterOperator>(step, task, next);
}

std::unique_ptr<Consumer> MakeStep(const ProjectStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<ProjectOperator>(step, task, next);
}

std::unique_ptr<Consumer> MakeStep(const UnnestStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<UnnestOperator>(step, task, next);
}

}  // namespace kvd::sql
