#include "mapreduce/sql/executor/scanned_rows.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {

absl::Status ScannedRows::Flush() {
  absl::Status status;
  for (size_t first = 0; first < rows_.rows() && status.ok(); first += kBatchRowsMax) {
    const Batch batch = rows_.View(first);
    status = next_->Push(batch);
    if (IsExpressionError(status)) status = NameRecord(status, first, first + batch.rows);
  }
  rows_.Truncate(0);
  rows_.context().arena.Clear();
  keys_.clear();
  records_.clear();
  return status;
}

// The task is going to fail, so it does not matter that the sink receives rows twice.
absl::Status ScannedRows::NameRecord(const absl::Status& error, size_t first, size_t end) {
  for (size_t row = first; row < end; ++row) {
    Batch single = rows_.View(row);
    single.rows = 1;
    const absl::Status status = next_->Push(single);
    if (!status.ok() && !IsExpressionError(status)) break;
    if (status != error) continue;
    auto record = std::ranges::upper_bound(records_, row, {}, &RecordEnd::row);
    const size_t start = record == records_.begin() ? 0 : std::prev(record)->key;
    return absl::InvalidArgumentError(absl::StrCat(
        error.message(), " (key ", Printable(keys_.substr(start, record->key - start), 200), ")"));
  }
  return error;
}

}  // namespace kvd::sql
