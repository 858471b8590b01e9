// The names that expressions give to columns. Pure.
#pragma once

#include <string>

#include "mapreduce/sql/parser/syntax_tree.h"

namespace kvd::sql {

// PostgreSQL's name for a result column without an alias. Empty: there is none. A cast or a CASE
// gives its own name only if it is not `nested` in another one.
std::string ImpliedName(const Syntax& node, bool nested = false);

// Whether it is a column's name without a table's.
bool IsBareName(const Syntax& node);

}  // namespace kvd::sql
