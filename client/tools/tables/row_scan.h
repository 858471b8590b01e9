// Infers the column types of stored rows of CSV or JSON.
#pragma once

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/types/type_inference.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::tables {

// Rows with a common problem.
struct RowFaults {
  void Add(const std::string& key, const std::string& fault) {
    if (count++ == 0) first = absl::StrCat("key ", Printable(key, /*bytes_max=*/200), ": ", fault);
  }

  uint64_t count = 0;
  std::string first;
};

class RowScan {
 public:
  RowScan(const TableDescriptor& table, const std::vector<ColumnType>& declarations)
      : layout_(table.layout), parser_({layout_.delimiter}), inference_(table, declarations) {}

  void Add(const std::string& key, const std::string& value);

  const TypeInference& inference() const { return inference_; }
  const RowFaults& malformed() const { return malformed_; }
  const RowFaults& misfits() const { return misfits_; }
  uint64_t rows() const { return rows_; }
  uint64_t bytes() const { return bytes_; }

 private:
  const TableLayout layout_;
  CsvParser parser_;
  JsonRow json_;
  TypeInference inference_;
  RowFaults malformed_;
  RowFaults misfits_;
  uint64_t rows_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace kvd::tables
