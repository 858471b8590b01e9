// The key of a row of a materialized view, without the view's prefix. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>

namespace kvd::sql {

// `parts`: the text forms of the GROUP BY values; nothing is NULL. Different lists of one length
// have different keys. The format is documented in docs/reference/sql.md, and must not change.
std::string GroupRowKey(std::span<const std::optional<std::string>> parts);

}  // namespace kvd::sql
