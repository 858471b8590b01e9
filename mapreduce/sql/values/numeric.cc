// The arithmetic on inline values, in 128 bits. Other values go to numeric_big.cc.
#include "mapreduce/sql/values/numeric.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "mapreduce/sql/values/double_text.h"
#include "mapreduce/sql/values/numeric_digits.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

using Wide = __int128;

constexpr int kSignificantDigitsMin = 16;

// Requires: |digits| <= 2^126.
Value FromWideDigits(Wide digits, int scale, Context& context) {
  constexpr uint64_t kSplit = 10000000000000000000U;  // 10^19
  Wide absolute = digits < 0 ? -digits : digits;
  char text[40];
  char* high_end = std::to_chars(text, text + 20, static_cast<uint64_t>(absolute / kSplit)).ptr;
  auto low = static_cast<uint64_t>(absolute % kSplit);
  for (int i = 18; i >= 0; --i, low /= 10) high_end[i] = static_cast<char>('0' + low % 10);
  return MakeNumeric(digits < 0, {text, high_end + 19}, scale, context);
}

inline Value FromWide(Wide digits, int scale, Context& context) {
  auto narrow = static_cast<int64_t>(digits);
  if (narrow == digits && scale <= kNumericDigitsMax) return Value::Decimal(narrow, scale);
  return FromWideDigits(digits, scale, context);
}

// Whether Rescaled can give both values the larger of their scales.
bool CanAlign(const Value& a, const Value& b) {
  return !a.has_bytes() && !b.has_bytes() && std::abs(a.scale - b.scale) <= kPowerOfTenMax;
}

Wide Rescaled(const Value& value, int scale) {
  return Wide{value.integer} * kPowersOfTen[scale - value.scale];
}

// Multiplies by 10^exponent. Returns false if the product might exceed 2^126.
bool ShiftLeft(Wide* digits, int exponent) {
  for (; exponent > 0; exponent -= kPowerOfTenMax) {
    int64_t factor = kPowersOfTen[std::min(exponent, kPowerOfTenMax)];
    int factor_bits = 64 - __builtin_clzll(static_cast<uint64_t>(factor));
    if (((*digits < 0 ? -*digits : *digits) >> (126 - factor_bits)) != 0) return false;
    *digits *= factor;
  }
  return true;
}

// PostgreSQL derives result scales from the first digit of a number in base 10,000.
struct LeadingGroup {
  int weight = 0;  // the power of 10,000
  int digit = 0;
};

LeadingGroup FindLeadingGroup(const Value& value) {
  NumericDigits number(value);
  if (number.digits().empty()) return {};
  int exponent = number.magnitude() - 1;
  LeadingGroup group{exponent >> 2};
  for (size_t i = 0; i <= static_cast<size_t>(exponent & 3); ++i) {
    group.digit = group.digit * 10 + (i < number.digits().size() ? number.digits()[i] - '0' : 0);
  }
  return group;
}

std::string NumericText(const Value& value) {
  std::string text;
  AppendNumeric(value, &text);
  return text;
}

}  // namespace

int NumericSign(const Value& value) {
  if (value.has_bytes()) return value.bytes().starts_with('-') ? -1 : 1;
  return value.integer < 0 ? -1 : value.integer > 0 ? 1 : 0;
}

int NumericMagnitude(const Value& value) { return NumericDigits(value).magnitude(); }

Value AddNumeric(const Value& a, const Value& b, Context& context) {
  if (!CanAlign(a, b)) return AddBig(a, b, false, context);
  int scale = std::max(a.scale, b.scale);
  return FromWide(Rescaled(a, scale) + Rescaled(b, scale), scale, context);
}

Value SubtractNumeric(const Value& a, const Value& b, Context& context) {
  if (!CanAlign(a, b)) return AddBig(a, b, true, context);
  int scale = std::max(a.scale, b.scale);
  return FromWide(Rescaled(a, scale) - Rescaled(b, scale), scale, context);
}

Value MultiplyNumeric(const Value& a, const Value& b, Context& context) {
  if (a.has_bytes() || b.has_bytes()) return MultiplyBig(a, b, context);
  return FromWide(Wide{a.integer} * b.integer, a.scale + b.scale, context);
}

Value DivideNumeric(const Value& a, const Value& b, Context& context) {
  LeadingGroup dividend = FindLeadingGroup(a);
  LeadingGroup divisor = FindLeadingGroup(b);
  int weight = dividend.weight - divisor.weight - (dividend.digit <= divisor.digit ? 1 : 0);
  int scale = std::max({kSignificantDigitsMin - 4 * weight, NumericScale(a), NumericScale(b)});
  return DivideNumeric(a, b, std::min(scale, kNumericDigitsMax), Rounding::kHalfAwayFromZero,
                       context);
}

Value DivideNumeric(const Value& a, const Value& b, int scale, Rounding rounding,
                    Context& context) {
  if (NumericSign(b) == 0) return context.Fail("division by zero");
  if (!a.has_bytes() && !b.has_bytes() && scale >= 0) {
    Wide dividend = a.integer;
    Wide divisor = b.integer;
    int shift = scale - a.scale + b.scale;
    if (ShiftLeft(shift < 0 ? &divisor : &dividend, std::abs(shift))) {
      return FromWide(RoundedQuotient(dividend, divisor, rounding), scale, context);
    }
  }
  return DivideBig(a, b, scale, rounding, context);
}

Value ModuloNumeric(const Value& a, const Value& b, Context& context) {
  if (NumericSign(b) == 0) return context.Fail("division by zero");
  if (!CanAlign(a, b)) return ModuloBig(a, b, context);
  int scale = std::max(a.scale, b.scale);
  return FromWide(Rescaled(a, scale) % Rescaled(b, scale), scale, context);
}

Value RoundNumeric(const Value& value, int64_t scale, Rounding rounding, Context& context) {
  if (scale > kNumericDigitsMax) return MakeNumeric(false, "", scale, context);  // fails
  auto bounded = static_cast<int>(std::max<int64_t>(scale, -kNumericDigitsMax - 1));
  return DivideNumeric(value, Value::Integer(1), bounded, rounding, context);
}

Value SqrtNumeric(const Value& value, Context& context) {
  int whole_digits = 2 * FindLeadingGroup(value).weight + 1;
  int scale = std::max(kSignificantDigitsMin - whole_digits, NumericScale(value));
  return SqrtNumeric(value, std::min(scale, kNumericDigitsMax), context);
}

Value SqrtNumeric(const Value& value, int scale, Context& context) {
  if (NumericSign(value) < 0) return context.Fail("cannot take square root of a negative number");
  return SqrtBig(value, scale, context);
}

Value NumericToBigint(const Value& value, Context& context) {
  Value rounded = RoundNumeric(value, 0, Rounding::kHalfAwayFromZero, context);
  if (!rounded.has_bytes()) return rounded;
  return context.Fail("bigint out of range: " + Printable(NumericText(value)));
}

Value NumericToDouble(const Value& value, Context& context) {
  // The quotient of two exact doubles is correctly rounded.
  if (!value.has_bytes() && value.scale <= kPowerOfTenMax &&
      AbsoluteValue(value.integer) <= uint64_t{1} << 53) {
    return Value::Double(static_cast<double>(value.integer) /
                         static_cast<double>(kPowersOfTen[value.scale]));
  }
  return ParseDouble(value.has_bytes() ? value.bytes() : NumericText(value), context);
}

Value DoubleToNumeric(double number, Context& context) {
  if (!std::isfinite(number)) {
    return context.Fail(std::string("cannot convert ") + (std::isnan(number) ? "NaN" : "infinity") +
                        " to numeric");
  }
  char text[32];
  char* end = std::to_chars(text, std::end(text), number, std::chars_format::general, 15).ptr;
  return ParseNumeric({text, end}, context);
}

}  // namespace kvd::sql
