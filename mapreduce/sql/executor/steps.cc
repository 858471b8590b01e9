#include "mapreduce/sql/executor/steps.h"

#include <vector>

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

class SampleOperator final : public Consumer {
 public:
  SampleOperator(const SampleStep& step, Consumer* next) : step_(step), next_(next) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status = step_.interval == 1 ? next_->Push(batch) : PushSample(batch);
    rows_ += batch.rows;
    return status.ok() && rows_ >= step_.rows ? Satisfied() : status;
  }

 private:
  absl::Status PushSample(const Batch& batch) {
    absl::Status status;
    for (size_t row = 0; row < batch.rows && status.ok(); ++row) {
      if ((rows_ + row) % step_.interval != 0) continue;
      Batch single{1};
      for (const Value* column : batch.columns) single.columns.push_back(column + row);
      status = next_->Push(single);
    }
    return status;
  }

  const SampleStep& step_;
  Consumer* const next_;
  uint64_t rows_ = 0;
};

}  // namespace

std::unique_ptr<Consumer> MakeStep(const FilterStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<FilterOperator>(step, task, next);
}

std::unique_ptr<Consumer> MakeStep(const ProjectStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<ProjectOperator>(step, task, next);
}

std::unique_ptr<Consumer> MakeStep(const SampleStep& step, TaskContext& /*task*/, Consumer* next) {
  return std::make_unique<SampleOperator>(step, next);
}

}  // namespace kvd::sql
