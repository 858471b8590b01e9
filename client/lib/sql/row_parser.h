// Splits the rows of an SQL result, which are CSV, into cells. Used by one thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace kvd::client {

class SqlRowParser {
 public:
  // std::nullopt is NULL: an empty field without quotes.
  using Cells = std::vector<std::optional<std::string_view>>;

  explicit SqlRowParser(size_t columns) : cells_(columns) {}

  // DATA_LOSS unless `row` has one field for each column.
  absl::Status Parse(std::string_view row);
  // They point into the last row and into this object, and are valid until the next Parse.
  const Cells& cells() const { return cells_; }

 private:
  bool Split(std::string_view row);
  // Removes the quoted field at the start of `rest`. Nothing if its quote is not closed.
  std::optional<std::string_view> TakeQuoted(std::string_view* rest);

  Cells cells_;
  std::string unquoted_;  // has the capacity for a whole row, so that cells stay valid
};

}  // namespace kvd::client
