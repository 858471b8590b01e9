// The raw syntax tree of PostgreSQL's parser. The kinds and fields of nodes are those of
// libpg_query's pg_query.proto. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::sql {

// A node, a list or a scalar. An absent field is an empty node, which reads as 0, false or "".
struct Syntax {
  const Syntax& operator[](std::string_view name) const;
  explicit operator bool() const { return present; }
  // The first byte offset of the node or of a node below it; -1 if there is none.
  int Location() const;
  // Of a list of String nodes.
  std::vector<std::string> Strings() const;

  bool present = false;
  std::string field;  // its name in its parent
  std::string kind;   // such as "ColumnRef"; empty if its field has a fixed kind
  std::string text;
  int64_t number = 0;
  std::vector<Syntax> children;  // the fields of a node, or the items of a list
};

// The one statement of `text`. INVALID_ARGUMENT, with the position, otherwise.
absl::StatusOr<Syntax> ParseStatement(const std::string& text);

// INVALID_ARGUMENT "`message` (line L, column C)". Columns count characters.
absl::Status ErrorAt(std::string_view text, int offset, std::string_view message);

}  // namespace kvd::sql
