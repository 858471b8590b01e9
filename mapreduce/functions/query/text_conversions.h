// The operations on texts that differ from SQL's. No argument or result is the empty text. Pure.
#pragma once

#include <memory>

#include "mapreduce/sql/expression/expression.h"

namespace re2 {
class RE2;
}  // namespace re2

namespace kvd::mapreduce {

// Unlike btrim, it gives NULL for a cell of spaces.
sql::ExpressionPtr TrimmedCell(sql::ExpressionPtr cell);
// Of type boolean. Unlike SQL's ~, it has the syntax and the default options of RE2.
sql::ExpressionPtr MatchesPattern(sql::ExpressionPtr cell, std::shared_ptr<const re2::RE2> pattern);
// The first capture group, or the whole match if the pattern has no group.
sql::ExpressionPtr FirstCapture(sql::ExpressionPtr cell, std::shared_ptr<const re2::RE2> pattern);

}  // namespace kvd::mapreduce
