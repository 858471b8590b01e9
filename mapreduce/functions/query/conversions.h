// The operations of the query language that SQL lacks, as calls in SQL expressions. Pure.
//
// Arguments are of type text. No text is empty: the language reads the empty text as NULL. `name`
// begins the error message about a cell that cannot be converted. Each expression owns its
// function.
#pragma once

#include <memory>
#include <string>

#include "mapreduce/functions/query/cells.h"
#include "mapreduce/functions/query/dates.h"
#include "mapreduce/sql/expression/expression.h"

namespace re2 {
class RE2;
}  // namespace re2

namespace kvd::mapreduce {

// A text that ParseNumber accepts. It keeps the digits of the cell, as in 1.50 or 1e3.
sql::ExpressionPtr NumberText(sql::ExpressionPtr cell, NumberStyle style, const std::string& name);
// The same number, of type numeric.
sql::ExpressionPtr NumberValue(sql::ExpressionPtr cell, NumberStyle style, const std::string& name);
// Of type numeric. NULL if ParseNumber rejects the text.
sql::ExpressionPtr NumberConstant(const std::string& text);
// The shortest text of a result of NumberText.
sql::ExpressionPtr ShortestNumber(sql::ExpressionPtr number);

// Unlike btrim, it gives NULL for a cell of spaces.
sql::ExpressionPtr TrimmedCell(sql::ExpressionPtr cell);
// Of type boolean. Unlike SQL's ~, it has the syntax and the default options of RE2.
sql::ExpressionPtr MatchesPattern(sql::ExpressionPtr cell, std::shared_ptr<const re2::RE2> pattern);
// The first capture group, or the whole match if the pattern has no group.
sql::ExpressionPtr FirstCapture(sql::ExpressionPtr cell, std::shared_ptr<const re2::RE2> pattern);

// An instant is a text whose bytes sort in the order of time. It is not a timestamp, because the
// language distinguishes times that are less than a microsecond apart.
sql::ExpressionPtr InstantConstant(absl::Time time);
// An instant. See DateFormat::ReadOperand.
sql::ExpressionPtr ComparedInstant(sql::ExpressionPtr cell, const DateFormat& dates,
                                   const std::string& name);

// The unit of year(X), month(X) and so on.
struct Period {
  const char* name;
  const char* format;  // its results sort as the times do
  absl::Time (*start)(absl::Time);
  const char* parts = nullptr;  // RE2: the years, months or weeks that lie within one such period
};
// Null if there is no such unit.
const Period* FindPeriod(const std::string& name);
// An instant. Unless `parts` is null, it also reads a cell that matches this Period::parts, such as
// the stored result of month(X).
sql::ExpressionPtr CellInstant(sql::ExpressionPtr cell, const DateFormat& dates, const char* parts,
                               const std::string& name);
// The first instant of the period that contains `instant`.
sql::ExpressionPtr PeriodStart(sql::ExpressionPtr instant, const Period* period);
sql::ExpressionPtr PeriodText(sql::ExpressionPtr instant, const Period* period);

// A literal that is a date, in a comparison with cells that may be dates or other texts.
struct DateLiteral {
  std::string text;
  absl::Time time;
  bool is_period = false;  // a year, month or week
  bool orders = false;     // the comparison is not = or !=
};
// Of type bigint: -1, 0 or 1 as the cell is below, equal to or above the literal.
sql::ExpressionPtr DateOrTextOrder(sql::ExpressionPtr cell, const DateLiteral& literal,
                                   const DateFormat& dates, const std::string& name);
// Whether the text begins like 31/01/2030.
bool LooksLikeLocalDay(std::string_view text);

}  // namespace kvd::mapreduce
