// The rows that a scan has decoded and not passed on yet, with the keys of their records. The keys
// let the error of an expression name the record that has caused it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

class ScannedRows {
 public:
  // `next` outlives it.
  ScannedRows(size_t width, Consumer* next) : rows_(width), next_(next) {}

  RowBuffer& rows() { return rows_; }
  // Assigns the rows that were added since the last call to the record with this key.
  void EndRecord(std::string_view key) {
    keys_.append(key);
    records_.push_back({rows_.rows(), keys_.size()});
  }
  // Passes all rows on, and removes them. An expression error ends with the key of its record.
  absl::Status Flush();

 private:
  struct RecordEnd {
    size_t row;
    size_t key;  // in `keys_`
  };

  absl::Status NameRecord(const absl::Status& error, size_t first, size_t end);

  RowBuffer rows_;
  Consumer* const next_;
  std::string keys_;
  std::vector<RecordEnd> records_;
};

}  // namespace kvd::sql
