#include "mapreduce/sql/executor/base/operator.h"

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "mapreduce/dataflow/fold.h"
#include "mapreduce/dataflow/runs.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

constexpr const char* kSatisfied = "the query has enough rows";
constexpr const char* kExpressionError = "kvd.sql.expression";

}  // namespace

absl::Status TaskContext::ReadStages(const std::vector<uint32_t>& stages,
                                     const PairOperator& read) {
  BlockSources all;
  for (uint32_t stage : stages) {
    auto sources = options.open(stage);
    if (!sources.ok()) return sources.status();
    std::move(sources->begin(), sources->end(), std::back_inserter(all));
  }
  auto last = [&read](mapreduce::PairStream* in, mapreduce::PairSink* /*out*/) {
    absl::Status status = read(in);
    return in->status().ok() ? status : in->status();
  };
  return mapreduce::MergeSources(std::move(all),
                                 {options.output.directory, options.output.memory_bytes / 2, &disk},
                                 mapreduce::CopyPairs, last, nullptr);
}

absl::Status Satisfied() { return absl::CancelledError(kSatisfied); }

bool IsSatisfied(const absl::Status& status) { return status == Satisfied(); }

absl::Status StatusOf(const Context& context) {
  return context.failed() ? absl::InvalidArgumentError(context.error) : absl::OkStatus();
}

bool IsExpressionError(const absl::Status& status) {
  return status.GetPayload(kExpressionError).has_value();
}

absl::Status MalformedRow() {
  return absl::InternalError("a row of an earlier stage is malformed");
}

Projection::Projection(const Expressions& expressions, const TaskContext& task)
    : context_(task.NewContext()) {
  for (const ExpressionPtr& expression : expressions) {
    evaluators_.emplace_back(expression);
    types_.push_back(expression->type);
  }
}

absl::Status Projection::Evaluate(const Batch& batch) {
  context_.arena.Clear();
  result_.rows = batch.rows;
  result_.columns.clear();
  for (Evaluator& evaluator : evaluators_)
    result_.columns.push_back(evaluator.Evaluate(batch, context_));
  if (!context_.failed()) return absl::OkStatus();
  absl::Status error = absl::InvalidArgumentError(std::exchange(context_.error, ""));
  error.SetPayload(kExpressionError, absl::Cord());
  return error;
}

void Projection::AppendKeys(size_t row, size_t columns, std::string* out) const {
  for (size_t i = 0; i < columns; ++i) AppendKey(types_[i], result_.columns[i][row], {}, out);
}

void RowBuffer::Grow() {
  capacity_ = std::max<size_t>(16, 2 * capacity_);
  for (std::vector<Value>& column : columns_) column.resize(capacity_);
}

absl::Status RowBuffer::AddEncoded(std::string_view encoded) {
  Reader reader(context_.arena.Copy(encoded).bytes());
  size_t row = AddRow();
  for (std::vector<Value>& column : columns_) column[row] = TakeValue(reader);
  return reader.Done() ? absl::OkStatus() : MalformedRow();
}

Batch RowBuffer::View(size_t first) const {
  Batch batch{std::min(rows_ - first, kBatchRowsMax)};
  for (const std::vector<Value>& column : columns_) batch.columns.push_back(column.data() + first);
  return batch;
}

absl::Status RowBuffer::Flush(Consumer* next) {
  absl::Status status;
  for (size_t first = 0; first < rows_ && status.ok(); first += kBatchRowsMax)
    status = next->Push(View(first));
  rows_ = 0;
  context_.arena.Clear();
  return status;
}

}  // namespace kvd::sql
