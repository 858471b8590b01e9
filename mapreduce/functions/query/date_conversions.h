// Converts between the dates of the query language and SQL's types. Pure.
//
// An instant is a numeric value: the microseconds since 1970. It is not a timestamp, because the
// language distinguishes times that are less than a microsecond apart. `name` begins the error
// message about a cell that cannot be converted.
#pragma once

#include <string>
#include <string_view>

#include "mapreduce/functions/query/dates.h"
#include "mapreduce/sql/expression/expression.h"

namespace kvd::mapreduce {

sql::ExpressionPtr InstantConstant(absl::Time time);
// An instant. See DateFormat::ReadOperand.
sql::ExpressionPtr ComparedInstant(sql::ExpressionPtr cell, const DateFormat& dates,
                                   const std::string& name);

// The unit of year(X), month(X) and so on.
struct Period {
  const char* name;
  const char* unit;             // of date_trunc; null: the full precision
  const char* format;           // of to_char; its results sort as the times do
  const char* parts = nullptr;  // RE2: the years, months or weeks that lie within one such period
};
// Null if there is no such unit.
const Period* FindPeriod(const std::string& name);
// An instant. Unless `parts` is null, it also reads a cell that matches this Period::parts, such as
// the stored result of month(X).
sql::ExpressionPtr CellInstant(sql::ExpressionPtr cell, const DateFormat& dates, const char* parts,
                               const std::string& name);
// The first instant, and the text, of the period that contains `instant`.
sql::ExpressionPtr PeriodStart(sql::ExpressionPtr instant, const Period* period);
sql::ExpressionPtr PeriodText(sql::ExpressionPtr instant, const Period* period);

// A literal that is a date, in a comparison with cells that may be dates or other texts.
struct DateLiteral {
  std::string text;
  absl::Time time;
  bool is_period = false;  // a year, month or week, and the cells may be other texts
  bool orders = false;     // the comparison is not = or !=
};
// Of type bigint: -1, 0 or 1 as the cell is below, equal to or above the literal.
sql::ExpressionPtr DateOrTextOrder(sql::ExpressionPtr cell, const DateLiteral& literal,
                                   const DateFormat& dates, const std::string& name);
// Whether the text begins like 31/01/2030.
bool LooksLikeLocalDay(std::string_view text);

}  // namespace kvd::mapreduce
