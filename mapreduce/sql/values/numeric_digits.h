// Numeric values as strings of digits, and the arithmetic on values that are not inline. Pure.
// numeric.h has the contracts of the operations.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/numeric.h"

namespace kvd::sql {

inline constexpr int kPowerOfTenMax = 18;
inline constexpr auto kPowersOfTen = [] {
  std::array<int64_t, kPowerOfTenMax + 1> powers{1};
  for (size_t i = 1; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
  return powers;
}();

inline uint64_t AbsoluteValue(int64_t number) {
  return number < 0 ? 0 - static_cast<uint64_t>(number) : static_cast<uint64_t>(number);
}

// A value as a sign and digits() / 10^scale(). Does not allocate for an inline value.
class NumericDigits {
 public:
  explicit NumericDigits(const Value& value);
  NumericDigits(const NumericDigits&) = delete;
  NumericDigits& operator=(const NumericDigits&) = delete;

  bool negative() const { return negative_; }
  // Without leading zeros: empty for zero.
  std::string_view digits() const { return digits_; }
  int scale() const { return scale_; }
  int magnitude() const { return static_cast<int>(digits_.size()) - scale_; }

 private:
  char short_[20] = {};
  std::string long_;
  std::string_view digits_;  // in short_ or long_
  int scale_ = 0;
  bool negative_ = false;
};

// The value `digits` / 10^`scale`. Requires: scale >= 0.
Value MakeNumeric(bool negative, std::string_view digits, int64_t scale, Context& context);

// Requires: the divisor is not zero.
template <class Integer>
Integer RoundedQuotient(const Integer& dividend, const Integer& divisor, Rounding rounding) {
  Integer quotient = dividend / divisor;
  Integer remainder = dividend - quotient * divisor;
  if (remainder == 0) return quotient;
  bool negative = (dividend < 0) != (divisor < 0);
  bool away = rounding == (negative ? Rounding::kDown : Rounding::kUp);
  if (rounding == Rounding::kHalfAwayFromZero) {
    away = (remainder < 0 ? -remainder : remainder) * 2 >= (divisor < 0 ? -divisor : divisor);
  }
  return away ? quotient + (negative ? -1 : 1) : quotient;
}

Value AddBig(const Value& a, const Value& b, bool subtract, Context& context);
Value MultiplyBig(const Value& a, const Value& b, Context& context);
// These two require that `b` is not zero. A negative `scale` rounds to tens, hundreds and so on.
Value DivideBig(const Value& a, const Value& b, int scale, Rounding rounding, Context& context);
Value ModuloBig(const Value& a, const Value& b, Context& context);
// Requires: `value` is not negative.
Value SqrtBig(const Value& value, int scale, Context& context);

}  // namespace kvd::sql
