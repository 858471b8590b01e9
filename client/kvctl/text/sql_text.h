// SQL statements in the shell and in messages. Pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::kvctl {

// Writes control characters and invalid UTF-8 as \t, \n or \xNN; with `backslashes`, also \ as \\.
std::string EscapeControls(std::string_view text, bool backslashes = false);

// If the message ends in "(line L, column C)": that line of the statement and a caret below the
// column, each preceded by a line feed. Otherwise empty. Columns count characters from 1.
std::string MarkPosition(std::string_view statement, std::string_view message);

// The command for a line of the shell that ends in an unquoted statement, which is kept verbatim.
// Nothing for any other line. `takes_value` says whether the word after an option is its value.
std::optional<std::vector<std::string>> SplitSqlLine(
    std::string_view line, const std::function<bool(const std::string& option)>& takes_value);

}  // namespace kvd::kvctl
