#include "client/kvctl/text/table_text.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/text/format.h"
#include "mapreduce/functions/query/syntax/syntax.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::kvctl {
namespace {

// As JoinCsv, but also quotes the cells that equal a marker.
std::string JoinQuotingMarkers(std::vector<std::string> cells, const std::vector<size_t>& texts,
                               const std::vector<std::string>& markers) {
  auto is_marker = [&markers](const std::string& cell) {
    return !cell.empty() && std::ranges::count(markers, cell) != 0;
  };
  if (markers.empty() || std::ranges::none_of(cells, is_marker)) return JoinCsv(cells, ',', texts);
  for (size_t i = 0; i < cells.size(); ++i) {
    std::string& cell = cells[i];
    if (cell.empty() && !std::ranges::binary_search(texts, i)) continue;
    const bool marker = is_marker(cell);
    cell = JoinCsv(std::array{cell});
    if (marker && !cell.starts_with('"')) cell = absl::StrCat("\"", cell, "\"");
  }
  return absl::StrJoin(cells, ",");
}

}  // namespace

bool IsFormula(std::string_view cell) {
  if (cell.substr(0, 1).find_first_of("=@\t\r") == 0) return true;
  return (cell.starts_with('+') || cell.starts_with('-')) &&
         cell.find_first_not_of("0123456789.,eE+-", 1) != cell.npos;
}

std::string TableText::Header() { return format == RowFormat::kJson ? "" : Row(columns); }

std::string TableText::Row(std::vector<std::string> cells, const std::vector<size_t>& texts) {
  for (size_t i = 0; i < cells.size(); ++i) {
    std::string& cell = cells[i];
    if (format == RowFormat::kText) cell = Escape(cell);
    if (format == RowFormat::kJson) {
      const bool null = cell.empty() && !std::ranges::binary_search(texts, i);
      cell = absl::StrCat(JsonText(columns[i]), ": ", null ? "null" : JsonText(cell));
    }
    if (format != RowFormat::kCsv || !guards || !IsFormula(cell)) continue;
    cell.insert(0, "'");
    ++guarded;
  }
  if (format == RowFormat::kJson) return "{" + absl::StrJoin(cells, ", ") + "}\n";
  if (format != RowFormat::kCsv) return absl::StrJoin(cells, "\t") + "\n";
  return JoinQuotingMarkers(std::move(cells), texts, null_markers) + "\n";
}

void TableText::SetStoredLayout(const std::vector<std::string>& stored, char stored_delimiter) {
  delimiter = stored_delimiter;
  places.clear();
  if (stored == columns) return;
  for (const std::string& name : columns)
    places.push_back(static_cast<size_t>(std::ranges::find(stored, name) - stored.begin()));
}

absl::StatusOr<std::string> TableText::Rows(std::string_view value) {
  // A query stores NULL in a table of one column as the empty value.
  if (value.empty() && columns.size() == 1) return Row({""});
  std::string lines;
  CsvParser parser({delimiter});
  for (std::string_view rest = value; !rest.empty();) {
    std::string_view line = rest.substr(0, std::min(rest.find('\n'), rest.size()) + 1);
    rest.remove_prefix(line.size());
    CsvParser::Row row = parser.Feed(line);
    if (row == CsvParser::Row::kOpen && !rest.empty()) continue;
    if (row != CsvParser::Row::kWhole || parser.fields().size() > columns.size())
      return absl::FailedPreconditionError(absl::StrCat(
          "the value ", Printable(value), " is not a row of ", columns.size(), " columns"));
    std::vector<std::string> cells = std::exchange(parser.fields(), {});
    // Columns may have been added since the row was written.
    cells.resize(columns.size());
    std::vector<size_t> texts = parser.quoted();
    if (!places.empty()) {
      std::vector<std::string> stored = cells;
      texts.clear();
      for (size_t i = 0; i < places.size(); ++i) {
        cells[i] = std::move(stored[places[i]]);
        if (std::ranges::binary_search(parser.quoted(), places[i])) texts.push_back(i);
      }
    }
    lines += Row(std::move(cells), texts);
  }
  return lines;
}

std::vector<std::string> ResultColumns(const v1::JobSpec& spec) {
  if (spec.reduce().builtin() != "totals" && spec.reduce().builtin() != "table-pairs") return {};
  std::vector<mapreduce::Syntax> all;
  for (const char* name : {"select", "left-select", "right-select"}) {
    if (!spec.map().parameters().contains(name)) continue;
    auto list = mapreduce::ParseList(spec.map().parameters().at(name));
    if (list.ok()) all.insert(all.end(), list->begin(), list->end());
  }
  return mapreduce::ColumnNames(all);
}

}  // namespace kvd::kvctl
