#include "mapreduce/functions/query/group_reducer.h"

#include "mapreduce/functions/query/subtotals.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::mapreduce {
namespace {

absl::Status NotSelected() {
  return absl::InvalidArgumentError("the pair was not emitted by select");
}

}  // namespace

GroupReducer::GroupReducer(const SelectPlan* plan, const SpillSpace& space)
    : plan_(*plan),
      task_(space),
      aggregation_(&plan->aggregation, &task_, this),
      outputs_(plan->outputs, task_.context()),
      cells_(plan->inputs.size() - plan->keys),
      top_rows_(plan->top ? plan->top->columns.size() : 0) {
  if (plan->top) top_.emplace(&*plan->top, &task_);
}

absl::Status GroupReducer::AddValue(std::string_view value) {
  if (value.starts_with(kSubtotalsMark) && plan_.has_subtotals()) {
    arena_.Clear();
    auto partials = DecodeSubtotals(plan_, value, arena_);
    if (!partials) return NotSelected();
    aggregation_.Merge(*partials);
    return absl::OkStatus();
  }
  auto cells = SplitCsv(value);
  if (!cells || cells->size() != plan_.inputs.size() - plan_.keys) return NotSelected();
  size_t row = cells_.AddRow(), column = 0;
  for (const std::string& cell : *cells)
    cells_.At(row, column++) = cell.empty() ? sql::Value() : cells_.context().arena.Copy(cell);
  return cells_.full() ? FlushCells() : absl::OkStatus();
}

absl::Status GroupReducer::FlushCells() {
  if (top_ && cells_.rows() > 0) {
    if (absl::Status ranked = top_->Push(cells_.View()); !ranked.ok()) return ranked;
  }
  return cells_.Flush(&aggregation_);
}

absl::Status GroupReducer::Aggregate(Values* values) {
  absl::Status status;
  for (std::string_view value; status.ok() && values->Next(&value);) status = AddValue(value);
  if (status.ok()) status = FlushCells();
  return status.ok() ? aggregation_.EndGroup() : status;
}

absl::Status GroupReducer::Push(const sql::Batch& batch) {
  arena_.Clear();
  results_.clear();
  for (const sql::Value* column : batch.columns) results_.push_back(arena_.Keep(*column));
  return absl::OkStatus();
}

absl::Status GroupReducer::AppendLine(const std::vector<sql::Value>& row, std::string* lines) {
  sql::Batch batch{.rows = 1};
  batch.columns.reserve(row.size());
  for (const sql::Value& value : row) batch.columns.push_back(&value);
  if (absl::Status evaluated = outputs_.Evaluate(batch); !evaluated.ok()) return evaluated;
  std::vector<std::string_view> cells;
  cells.reserve(plan_.outputs.size());
  for (const sql::Value* cell : outputs_.result().columns)
    cells.push_back(cell->is_null() ? "" : cell->bytes());
  lines->append(lines->empty() ? "" : "\n").append(JoinCsv(cells));
  return absl::OkStatus();
}

absl::StatusOr<std::string> GroupReducer::Rows(std::string_view key, Values* values) {
  absl::Status status = Aggregate(values);
  if (status.ok() && top_) status = top_->EndGroup(&top_rows_);
  if (!status.ok()) return status;
  auto keys = SplitCsv(key);
  if (!keys || keys->size() < plan_.keys) return NotSelected();
  const size_t first_top = plan_.keys + results_.size();
  std::vector<sql::Value> row(first_top + (top_ ? plan_.top->columns.size() : 0));
  for (size_t i = 0; i < first_top; ++i)
    row[i] = i < plan_.keys ? sql::Value::Bytes((*keys)[i]) : results_[i - plan_.keys];
  std::string lines;
  if (top_rows_.rows() == 0) status = AppendLine(row, &lines);
  for (size_t top = 0; top < top_rows_.rows() && status.ok(); ++top) {
    for (size_t i = first_top; i < row.size(); ++i) row[i] = top_rows_.At(top, i - first_top);
    status = AppendLine(row, &lines);
  }
  top_rows_.Truncate(0);
  top_rows_.context().arena.Clear();
  if (!status.ok()) return status;
  return lines;
}

absl::StatusOr<std::string> GroupReducer::Subtotals(Values* values) {
  if (absl::Status status = Aggregate(values); !status.ok()) return status;
  return EncodeSubtotals(plan_, results_);
}

}  // namespace kvd::mapreduce
