#include "client/lib/sql/row_parser.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::client {

absl::Status SqlRowParser::Parse(std::string_view row) {
  if (Split(row)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the result row ", Printable(row), " is not CSV with ",
                                          cells_.size(), " columns"));
}

bool SqlRowParser::Split(std::string_view row) {
  unquoted_.clear();
  if (unquoted_.capacity() < row.size()) unquoted_.reserve(row.size());
  for (size_t column = 0; column < cells_.size(); ++column) {
    if (column > 0) {
      if (!row.starts_with(',')) return false;
      row.remove_prefix(1);
    }
    std::optional<std::string_view>& cell = cells_[column];
    if (row.starts_with('"')) {
      cell = TakeQuoted(&row);
      if (!cell) return false;
      continue;
    }
    std::string_view field = row.substr(0, row.find(','));
    row.remove_prefix(field.size());
    cell = field.empty() ? std::nullopt : std::optional(field);
  }
  return row.empty();
}

std::optional<std::string_view> SqlRowParser::TakeQuoted(std::string_view* rest) {
  const size_t start = unquoted_.size();
  while (true) {
    size_t quote = rest->find('"', 1);
    if (quote == std::string_view::npos) return std::nullopt;
    unquoted_.append(rest->substr(1, quote - 1));
    rest->remove_prefix(quote + 1);
    if (!rest->starts_with('"')) return std::string_view(unquoted_).substr(start);
    unquoted_ += '"';
  }
}

}  // namespace kvd::client
