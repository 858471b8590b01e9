// Rows with named columns, as text. Used by one thread.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/kvctl/text/job_rows.h"

namespace kvd::kvctl {

struct TableText {
  RowFormat format = RowFormat::kText;  // kText: cells escaped, with tabs between
  std::vector<std::string> columns;
  char delimiter = ',';  // of the stored rows; what is written as CSV has commas
  // In CSV, puts ' before a cell that a spreadsheet would run as a formula.
  bool guards = true;
  uint64_t guarded = 0;
  std::vector<size_t> places;  // of each column in a stored row; empty: in the order of `columns`
  // Texts that CSV has in quotes, because an import into the table would otherwise read NULL.
  std::vector<std::string> null_markers;

  // Following rows are stored with this delimiter. Requires: `stored` is a permutation of
  // `columns`.
  void SetStoredLayout(const std::vector<std::string>& stored, char stored_delimiter);
  // Empty for JSON.
  std::string Header();
  // The lines for a value, which holds rows of CSV.
  absl::StatusOr<std::string> Rows(std::string_view value);
  // `texts`: see JoinCsv.
  std::string Row(std::vector<std::string> cells, const std::vector<size_t>& texts = {});
};

// Whether a spreadsheet would evaluate this cell of a CSV file.
bool IsFormula(std::string_view cell);

// The columns of a job's result; none if it is no table.
std::vector<std::string> ResultColumns(const v1::JobSpec& spec);

}  // namespace kvd::kvctl
