// Runs the operators of a SelectPlan over the values of one key at a time. Used by one thread, and
// not after an error.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/functions/query/select_plan.h"
#include "mapreduce/interface/function.h"
#include "mapreduce/sql/executor/per_key/key_aggregation.h"
#include "mapreduce/sql/executor/per_key/key_top.h"

namespace kvd::mapreduce {

class GroupReducer final : private sql::Consumer {
 public:
  // `plan` outlives it. Requires: plan->groups().
  GroupReducer(const SelectPlan* plan, const SpillSpace& space);

  // The group's rows of the result, as lines of CSV.
  absl::StatusOr<std::string> Rows(std::string_view key, Values* values);
  // Requires: SelectPlan::has_subtotals.
  absl::StatusOr<std::string> Subtotals(Values* values);

 private:
  // Sets `results_`.
  absl::Status Aggregate(Values* values);
  absl::Status AddValue(std::string_view value);
  absl::Status FlushCells();
  // Receives the row of `aggregation_`.
  absl::Status Push(const sql::Batch& batch) override;
  // `row` has the columns that the outputs read.
  absl::Status AppendLine(const std::vector<sql::Value>& row, std::string* lines);

  const SelectPlan& plan_;
  sql::KeyTask task_;
  sql::KeyAggregation aggregation_;
  std::optional<sql::KeyTop> top_;
  sql::Projection outputs_;
  sql::RowBuffer cells_;
  sql::RowBuffer top_rows_;
  std::vector<sql::Value> results_;
  sql::Arena arena_;  // of one subtotal, or of `results_`
};

}  // namespace kvd::mapreduce
