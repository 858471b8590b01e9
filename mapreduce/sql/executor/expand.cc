#include "mapreduce/sql/executor/expand.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/jsonb.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {
namespace {

const Function& AdditionOf(Type value, Type step) {
  std::span<const Function> overloads = FindFunctions("+");
  auto found = std::ranges::find(overloads, std::vector{value, step}, &Function::arguments);
  KVD_CHECK(found != overloads.end());
  return *found;
}

class ExpandOperator final : public Consumer {
 public:
  ExpandOperator(ExpandStep step, const TaskContext& task, Consumer* next)
      : step_(std::move(step)),
        task_(task),
        next_(next),
        arguments_(step_.arguments, task),
        context_(task.NewContext()) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status = arguments_.Evaluate(batch);
    batch_ = &batch;
    for (row_ = 0; row_ < batch.rows && status.ok(); ++row_) {
      auto is_null = [this](const Value* column) { return column[row_].is_null(); };
      if (std::ranges::any_of(arguments_.result().columns, is_null)) continue;
      context_.arena.Clear();
      ordinal_ = 0;
      status = ExpandRow();
    }
    return status.ok() && rows_ ? Flush() : status;
  }

 private:
  const Value& Argument(size_t index) const { return arguments_.result().columns[index][row_]; }

  absl::Status ExpandRow() {
    if (step_.kind == ExpandStep::Kind::kElements) return ExpandArray();
    if (step_.kind != ExpandStep::Kind::kSeries) return ExpandObject();
    int direction = Compare(step_.arguments[2]->type, Argument(2), Value::Integer(0));
    if (direction == 0) return absl::InvalidArgumentError("step size cannot equal zero");
    bool integers = step_.arguments[0]->type == Type::kBigint;
    return integers ? ExpandIntegers(direction > 0) : ExpandSeries(direction > 0);
  }

  absl::Status ExpandArray() {
    std::vector<Value> elements = JsonElements(Argument(0), step_.as_text, context_);
    absl::Status status = StatusOf(context_);
    for (size_t i = 0; i < elements.size() && status.ok(); ++i) status = Emit({elements[i]});
    return status;
  }

  absl::Status ExpandObject() {
    bool keys = step_.kind == ExpandStep::Kind::kKeys;
    if (KindOfJson(Argument(0).bytes()) != JsonKind::kObject) {
      return absl::InvalidArgumentError(absl::StrCat(
          "cannot call ", keys ? "jsonb_object_keys" : "jsonb_each", " on a non-object"));
    }
    absl::Status status;
    for (JsonCursor member(Argument(0).bytes()); status.ok() && member.Next();) {
      Value key = JsonAsText(member.key(), context_.arena);
      status = keys            ? Emit({key})
               : step_.as_text ? Emit({key, JsonAsText(member.value(), context_.arena)})
                               : Emit({key, Value::Bytes(member.value())});
    }
    return status;
  }

  absl::Status ExpandIntegers(bool rises) {
    int64_t value = Argument(0).integer, stop = Argument(1).integer, step = Argument(2).integer;
    absl::Status status;
    while (status.ok() && (rises ? value <= stop : value >= stop)) {
      status = Emit({Value::Integer(value)});
      if (__builtin_add_overflow(value, step, &value)) break;
    }
    return status;
  }

  absl::Status ExpandSeries(bool rises) {
    const Type type = step_.arguments[0]->type;
    if (add_ == nullptr) add_ = &AdditionOf(type, step_.arguments[2]->type);
    Value operands[] = {Argument(0), Argument(2)};
    Value& value = operands[0];
    std::string digits;  // of `value`, if it is a long number
    Call call{operands, context_, cache_};
    while (Compare(type, value, Argument(1)) * (rises ? 1 : -1) <= 0) {
      if (absl::Status status = Emit({value}); !status.ok()) return status;
      value = add_->kernel(call);
      if (context_.failed()) return StatusOf(context_);
      if (value.has_bytes()) value = Value::Bytes(digits = value.bytes());
      context_.arena.Clear();
    }
    return absl::OkStatus();
  }

  absl::Status Emit(std::initializer_list<Value> results) {
    if (!rows_) rows_.emplace(batch_->columns.size() + results.size() + (step_.ordinality ? 1 : 0));
    size_t out = rows_->AddRow(), column = 0;
    for (const Value* values : batch_->columns) rows_->At(out, column++) = values[row_];
    for (const Value& value : results)
      rows_->At(out, column++) = rows_->context().arena.Keep(value);
    if (step_.ordinality) rows_->At(out, column) = Value::Integer(++ordinal_);
    return rows_->full() ? Flush() : absl::OkStatus();
  }

  absl::Status Flush() {
    absl::Status status = task_.options.pause();
    return status.ok() ? rows_->Flush(next_) : status;
  }

  const ExpandStep step_;
  const TaskContext& task_;
  Consumer* const next_;
  Projection arguments_;
  Context context_;
  const Function* add_ = nullptr;
  std::shared_ptr<void> cache_;  // of `add_`
  std::optional<RowBuffer> rows_;
  // The row that is being expanded.
  const Batch* batch_ = nullptr;
  size_t row_ = 0;
  int64_t ordinal_ = 0;
};

}  // namespace

std::unique_ptr<Consumer> MakeStep(const ExpandStep& step, TaskContext& task, Consumer* next) {
  return std::make_unique<ExpandOperator>(step, task, next);
}

std::unique_ptr<Consumer> MakeStep(const UnnestStep& step, TaskContext& task, Consumer* next) {
  return MakeStep(ExpandStep{ExpandStep::Kind::kElements, {step.array}, step.as_text}, task, next);
}

}  // namespace kvd::sql
