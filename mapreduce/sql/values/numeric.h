// Exact decimal arithmetic with PostgreSQL's result scales. Pure.
//
// No argument may be NULL, and a bigint is a valid argument. A result is inline whenever its digits
// fit. An operation whose result has more than kNumericDigitsMax digits fails the context.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// Before and after the decimal point together.
inline constexpr int kNumericDigitsMax = 1000;

enum class Rounding : uint8_t { kHalfAwayFromZero, kTowardZero, kUp, kDown };

Value ParseNumeric(std::string_view text, Context& context);
void AppendNumeric(const Value& value, std::string* out);

// -1, 0 or 1.
int NumericSign(const Value& value);
// The number of digits after the decimal point.
int NumericScale(const Value& value);
// The n for which 10^(n-1) <= |value| < 10^n. Requires: not zero.
int NumericMagnitude(const Value& value);

Value AddNumeric(const Value& a, const Value& b, Context& context);
Value SubtractNumeric(const Value& a, const Value& b, Context& context);
Value MultiplyNumeric(const Value& a, const Value& b, Context& context);
// Has at least 16 significant digits, and at least the scale of each operand.
Value DivideNumeric(const Value& a, const Value& b, Context& context);
Value DivideNumeric(const Value& a, const Value& b, int scale, Rounding rounding, Context& context);
// Has the sign of `a`.
Value ModuloNumeric(const Value& a, const Value& b, Context& context);
// A negative `scale` rounds to tens, hundreds and so on.
Value RoundNumeric(const Value& value, int64_t scale, Rounding rounding, Context& context);
// Has about 16 significant digits, and at least the scale of the operand.
Value SqrtNumeric(const Value& value, Context& context);
// Requires: `scale` is at least that of `value`.
Value SqrtNumeric(const Value& value, int scale, Context& context);

// These fail the context if the result's type cannot represent the value.
Value NumericToBigint(const Value& value, Context& context);
Value NumericToDouble(const Value& value, Context& context);
Value DoubleToNumeric(double number, Context& context);  // keeps 15 significant digits

}  // namespace kvd::sql
