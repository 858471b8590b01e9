#include "mapreduce/sql/executor/constant_rows.h"

namespace kvd::sql {

absl::Status RunSource(const ValuesSource& source, TaskContext& /*task*/, Consumer* next) {
  return source.rows == 0 ? absl::OkStatus() : next->Push({source.rows});
}

absl::Status RunSource(const RowsSource& source, TaskContext& task, Consumer* next) {
  RowBuffer rows(source.rows.at(0).size());
  for (const Expressions& expressions : source.rows) {
    Projection values(expressions, task);
    if (absl::Status status = values.Evaluate({.rows = 1}); !status.ok()) return status;
    size_t row = rows.AddRow(), column = 0;
    for (const Value* value : values.result().columns)
      rows.At(row, column++) = rows.context().arena.Keep(*value);
    if (!rows.full()) continue;
    if (absl::Status status = rows.Flush(next); !status.ok()) return status;
  }
  return rows.Flush(next);
}

}  // namespace kvd::sql
