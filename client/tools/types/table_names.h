// The names of tables in SQL, and their prefixes. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kvd::tables {

// The prefix that SQL reads for sales, a.b, "Sales" or "logs/2024/". Nothing if the text is not a
// name in SQL.
std::optional<std::string> PrefixOfSqlName(std::string_view name);
// The shortest way to name the table in a FROM clause.
std::string SqlNameOfPrefix(std::string_view prefix);

}  // namespace kvd::tables
