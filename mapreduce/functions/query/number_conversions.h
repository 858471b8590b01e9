// Converts between the texts of the query language and SQL's numbers. Pure.
//
// No text is empty: the language reads the empty text as NULL. `name` begins the error message
// about a cell that cannot be converted.
#pragma once

#include <string>

#include "mapreduce/functions/query/cells.h"
#include "mapreduce/sql/expression/expression.h"

namespace kvd::mapreduce {

// A text that ParseNumber accepts. It keeps the digits of the cell, as in 1.50 or 1e3.
sql::ExpressionPtr NumberText(sql::ExpressionPtr cell, NumberStyle style, const std::string& name);
// The same number, of type numeric.
sql::ExpressionPtr NumberValue(sql::ExpressionPtr cell, NumberStyle style, const std::string& name);
// Of type numeric. NULL if ParseNumber rejects the text.
sql::ExpressionPtr NumberConstant(const std::string& text);

// These read a result of NumberText.
sql::ExpressionPtr ShortestNumber(sql::ExpressionPtr number);
sql::ExpressionPtr NumericOfText(sql::ExpressionPtr number);
sql::ExpressionPtr DoubleOfText(sql::ExpressionPtr number);
sql::ExpressionPtr NumberKeyOfText(sql::ExpressionPtr number);  // see number_key.h

// The texts of results. A double and a mean have 15 digits.
sql::ExpressionPtr TextOfNumeric(sql::ExpressionPtr number);
sql::ExpressionPtr TextOfDouble(sql::ExpressionPtr number);
sql::ExpressionPtr TextOfMean(sql::ExpressionPtr sum, sql::ExpressionPtr count);
sql::ExpressionPtr TextOfNumberKey(sql::ExpressionPtr key);

}  // namespace kvd::mapreduce
