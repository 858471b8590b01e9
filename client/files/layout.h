// What the values under a prefix are. It is kept in an ordinary key, .kvd/tables/PREFIX, as a row
// of CSV: the format, the delimiter, then the names of the columns.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kvd/client.h"

namespace kvd::files {

struct Layout {
  std::string format;  // csv, json or text
  char delimiter = ',';
  std::vector<std::string> columns;

  bool operator==(const Layout&) const = default;
};

// Of the longest prefix with a layout that `prefix` begins with. Nothing if there is none, or the
// user may not read it.
absl::StatusOr<std::optional<Layout>> FindLayout(Client* client, const std::string& prefix);
absl::Status SaveLayout(Client* client, const std::string& prefix, const Layout& layout);
std::string Describe(const Layout& layout);

}  // namespace kvd::files
