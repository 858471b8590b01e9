#include "client/tools/tables/row_scan.h"

namespace kvd::tables {

void RowScan::Add(const std::string& key, const std::string& value) {
  ++rows_;
  bytes_ += value.size();
  TypedRow row{.text = value, .source = key};
  if (layout_.format == "json") {
    if (!ClassifyJson(value, &json_)) return malformed_.Add(key, "the value is not valid JSON");
    row.json = &json_;
  } else if (parser_.Feed(value) != CsvParser::Row::kWhole) {
    parser_ = CsvParser({layout_.delimiter});
    return malformed_.Add(key, "the value is not a valid row of CSV");
  } else if (parser_.fields().size() > layout_.columns.size()) {
    return malformed_.Add(key, absl::StrCat("the row has ", parser_.fields().size(),
                                            " fields, the table has ", layout_.columns.size()));
  } else {
    // Columns may have been added since the row was written.
    parser_.fields().resize(layout_.columns.size());
    row.cells = parser_.fields();
  }
  std::string fault;
  if (inference_.Add(row, &fault) == TypeInference::Outcome::kRejected) misfits_.Add(key, fault);
}

}  // namespace kvd::tables
