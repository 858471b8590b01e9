// Writes the rows of an SQL result as a table, CSV or JSON, in bounded memory. Used by one thread.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "client/kvctl/text/job_rows.h"
#include "client/lib/sql/row_parser.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::kvctl {

// kText  Aligned columns. Rows are written in blocks, and a later block may widen a column.
// kCsv   A header, then the rows. NULL is an empty field, and the empty text is "".
// kJson  One object for each row. A repeated column name gets the suffix _2, _3, ...
class SqlRowWriter {
 public:
  // For the output columns of `job`. Unless `verbatim`, text in CSV that a spreadsheet would
  // evaluate as a formula is preceded by '.
  SqlRowWriter(const v1::JobStatus& job, RowFormat format, bool verbatim, std::ostream* out);

  // Adds a value of FetchResult. DATA_LOSS if it is not a row of these columns.
  absl::Status Add(std::string_view row);
  // Requires: one cell for each column.
  void Add(const client::SqlRowParser::Cells& cells);
  // Writes the buffered rows.
  void Flush();

  // The number of cells that were preceded by '.
  uint64_t guarded() const { return guarded_; }

 private:
  enum class Kind { kText, kNumber, kBoolean, kJson, kTime };
  struct Column {
    Kind kind = Kind::kText;
    std::string json_name;  // unique, in quotes
    size_t width = 0;
  };
  struct TableCell {
    size_t bytes = 0;
    size_t width = 0;
  };

  static Kind KindOf(std::string_view type);
  void AddTableCell(Column* column, const std::optional<std::string_view>& cell);
  void AddCsvCell(bool is_text, std::string_view cell);
  void AddJsonCell(const Column& column, const std::optional<std::string_view>& cell);
  // Moves `table_` into `buffer_`.
  void AlignTable();

  const RowFormat format_;
  const bool verbatim_;
  std::ostream* const out_;
  client::SqlRowParser parser_;
  std::vector<Column> columns_;
  std::string buffer_;
  // The escaped cells of a block, row by row. The first block begins with the header.
  std::string table_;
  std::vector<TableCell> table_cells_;
  bool underlined_ = false;
  uint64_t guarded_ = 0;
};

}  // namespace kvd::kvctl
