// Arithmetic on numeric values of any size. The only file that includes Boost.Multiprecision, which
// is slow to compile.
#include <algorithm>
#include <boost/multiprecision/cpp_int.hpp>

#include "mapreduce/sql/values/numeric_digits.h"
#include "mapreduce/sql/values/numeric_sum.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

using BigInteger = boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>,
                                                 boost::multiprecision::et_off>;

// Multiplies by 10^exponent, if the exponent is positive.
BigInteger Shifted(BigInteger digits, int exponent) {
  for (; exponent > 0; exponent -= kPowerOfTenMax) {
    digits *= kPowersOfTen[std::min(exponent, kPowerOfTenMax)];
  }
  return digits;
}

}  // namespace

// Not in the unnamed namespace, because NumericSum has a field of this type.
struct BigDecimal {
  BigDecimal() = default;
  explicit BigDecimal(const Value& value) : scale(NumericScale(value)) {
    if (!value.has_bytes()) {
      digits = value.integer;
      return;
    }
    for (Scanner in{value.bytes()}; !in.done();) {
      std::string_view part = in.TakeDigits(kPowerOfTenMax);
      if (part.empty()) in.rest.remove_prefix(1);  // the sign or the decimal point
      digits *= kPowersOfTen[part.size()];
      digits += DigitsValue(part);
    }
    if (NumericSign(value) < 0) digits = -digits;
  }

  void Add(const BigDecimal& other) {
    digits = Shifted(std::move(digits), other.scale - scale);
    scale = std::max(scale, other.scale);
    digits += Shifted(other.digits, scale - other.scale);
  }

  BigInteger digits;
  int scale = 0;
};

namespace {

Value FromBig(const BigInteger& digits, int scale, Context& context) {
  return MakeNumeric(digits < 0, BigInteger(abs(digits)).str(), scale, context);
}

// Rounds down. Newton's method: Boost 1.74 finds one bit per iteration.
BigInteger IntegerRoot(const BigInteger& square) {
  if (square == 0) return square;
  BigInteger root = BigInteger(1) << (msb(square) / 2 + 1);
  while (true) {
    BigInteger next = (root + square / root) / 2;
    if (next >= root) return root;
    root = std::move(next);
  }
}

}  // namespace

Value AddBig(const Value& a, const Value& b, bool subtract, Context& context) {
  BigDecimal sum(b);
  if (subtract) sum.digits = -sum.digits;
  sum.Add(BigDecimal(a));
  return FromBig(sum.digits, sum.scale, context);
}

Value MultiplyBig(const Value& a, const Value& b, Context& context) {
  BigDecimal x(a);
  BigDecimal y(b);
  return FromBig(x.digits * y.digits, x.scale + y.scale, context);
}

Value DivideBig(const Value& a, const Value& b, int scale, Rounding rounding, Context& context) {
  BigDecimal x(a);
  BigDecimal y(b);
  int shift = scale - x.scale + y.scale;
  BigInteger quotient =
      RoundedQuotient(Shifted(x.digits, shift), Shifted(y.digits, -shift), rounding);
  return FromBig(Shifted(quotient, -scale), std::max(scale, 0), context);
}

Value ModuloBig(const Value& a, const Value& b, Context& context) {
  BigDecimal x(a);
  BigDecimal y(b);
  return FromBig(Shifted(x.digits, y.scale - x.scale) % Shifted(y.digits, x.scale - y.scale),
                 std::max(x.scale, y.scale), context);
}

Value SqrtBig(const Value& value, int scale, Context& context) {
  BigDecimal x(value);
  // One more digit decides the rounding.
  BigInteger root = IntegerRoot(Shifted(x.digits, 2 * (scale + 1) - x.scale));
  return FromBig((root + 5) / 10, scale, context);
}

struct NumericSum::Overflow {
  BigDecimal sum;
};

NumericSum::NumericSum() = default;
NumericSum::NumericSum(NumericSum&&) noexcept = default;
NumericSum& NumericSum::operator=(NumericSum&&) noexcept = default;
NumericSum::~NumericSum() = default;

void NumericSum::AddRescaled(const Value& value) {
  if (!value.has_bytes() && std::abs(value.scale - scale_) <= kPowerOfTenMax) {
    int scale = std::max<int>(scale_, value.scale);
    __int128 sum = __int128{digits_} * kPowersOfTen[scale - scale_] +
                   __int128{value.integer} * kPowersOfTen[scale - value.scale];
    if (static_cast<int64_t>(sum) == sum) {
      digits_ = static_cast<int64_t>(sum);
      scale_ = scale;
      return;
    }
  }
  if (overflow_ == nullptr) overflow_ = std::make_unique<Overflow>();
  if (value.has_bytes()) {
    overflow_->sum.Add(BigDecimal(value));
    return;
  }
  overflow_->sum.Add(BigDecimal(Value::Decimal(digits_, scale_)));
  digits_ = value.integer;
  scale_ = value.scale;
}

Value NumericSum::Total(Context& context) const {
  Value rest = Value::Decimal(digits_, scale_);
  if (overflow_ == nullptr) return rest;
  BigDecimal total(rest);
  total.Add(overflow_->sum);
  return FromBig(total.digits, total.scale, context);
}

}  // namespace kvd::sql
