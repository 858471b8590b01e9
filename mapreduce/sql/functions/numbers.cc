// The operators and mathematical functions of numbers.
#include <cmath>
#include <numbers>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/order.h"

namespace kvd::sql {
namespace {

Value FailBigint(Call& call, const char* operation) {
  std::string left = call.arguments.size() == 2 ? std::to_string(call[0].integer) : "";
  return call.context.Fail("bigint out of range: " + left + operation +
                           std::to_string(call.arguments.back().integer));
}

Value AddBigints(Call& call) {
  int64_t sum = 0;
  if (__builtin_add_overflow(call[0].integer, call[1].integer, &sum))
    return FailBigint(call, " + ");
  return Value::Integer(sum);
}

Value SubtractBigints(Call& call) {
  int64_t difference = 0;
  if (__builtin_sub_overflow(call[0].integer, call[1].integer, &difference)) {
    return FailBigint(call, " - ");
  }
  return Value::Integer(difference);
}

Value MultiplyBigints(Call& call) {
  int64_t product = 0;
  if (__builtin_mul_overflow(call[0].integer, call[1].integer, &product)) {
    return FailBigint(call, " * ");
  }
  return Value::Integer(product);
}

Value DivideBigints(Call& call) {
  if (call[1].integer == 0) return call.context.Fail("division by zero");
  if (call[1].integer == -1 && call[0].integer == INT64_MIN) return FailBigint(call, " / ");
  return Value::Integer(call[0].integer / call[1].integer);
}

Value ModuloBigints(Call& call) {
  if (call[1].integer == 0) return call.context.Fail("division by zero");
  return Value::Integer(call[1].integer == -1 ? 0 : call[0].integer % call[1].integer);
}

Value NegateBigint(Call& call) {
  if (call[0].integer == INT64_MIN) return FailBigint(call, "the negation of ");
  return Value::Integer(-call[0].integer);
}

template <Value (*kOperation)(const Value&, const Value&, Context&)>
Value OnNumerics(Call& call) {
  return kOperation(call[0], call[1], call.context);
}

Value NegateNumeric(Call& call) {
  return SubtractNumeric(Value::Integer(0), call[0], call.context);
}

// An infinite result of finite arguments is an overflow. A zero result is an underflow unless
// `may_be_zero` or an argument is infinite.
Value CheckedDouble(Call& call, double result, bool may_be_zero) {
  if (!std::isinf(result) && (result != 0 || may_be_zero)) return Value::Double(result);
  for (const Value& argument : call.arguments) {
    if (std::isinf(argument.real)) return Value::Double(result);
  }
  return call.context.Fail(result == 0 ? "value out of range: underflow"
                                       : "value out of range: overflow");
}

Value MultiplyDoubles(Call& call) {
  return CheckedDouble(call, call[0].real * call[1].real, call[0].real == 0 || call[1].real == 0);
}

Value DivideDoubles(Call& call) {
  if (call[1].real == 0 && !std::isnan(call[0].real)) return call.context.Fail("division by zero");
  return CheckedDouble(call, call[0].real / call[1].real, call[0].real == 0);
}

Value PowerOfDoubles(Call& call) {
  double base = call[0].real;
  double exponent = call[1].real;
  if (base == 0 && exponent < 0) {
    return call.context.Fail("zero raised to a negative power is undefined");
  }
  if (base < 0 && std::floor(exponent) < exponent) {
    return call.context.Fail(
        "a negative number raised to a non-integer power yields a complex result");
  }
  return CheckedDouble(call, std::pow(base, exponent), base == 0);
}

Value SqrtOfDouble(Call& call) {
  if (call[0].real < 0) return call.context.Fail("cannot take square root of a negative number");
  return Value::Double(std::sqrt(call[0].real));
}

// `result` if all arguments are valid for a logarithm.
Value CheckedLogarithm(Call& call, double result) {
  for (const Value& argument : call.arguments) {
    if (argument.real == 0) return call.context.Fail("cannot take logarithm of zero");
    if (argument.real < 0) return call.context.Fail("cannot take logarithm of a negative number");
  }
  return Value::Double(result);
}

Value LogarithmToBase(Call& call) {
  if (call[0].real == 1) return call.context.Fail("division by zero");
  // In double precision, log(10, 1000) would be less than 3. Adding 0 turns -0 into 0.
  return CheckedLogarithm(call, static_cast<double>(logl(call[1].real) / logl(call[0].real)) + 0.0);
}

template <Rounding kRounding>
Value RoundToScale(Call& call) {
  return RoundNumeric(call[0], IntegerOr(call, 1, 0), kRounding, call.context);
}

// A double has 15 reliable digits. Zeros in place of further ones would be a wrong result.
template <Rounding kRounding>
Value RoundDoubleToScale(Call& call) {
  constexpr int kSignificantDigits = 15;
  const Value number = DoubleToNumeric(call[0].real, call.context);
  if (call.context.failed()) return {};
  if (NumericSign(number) != 0 && call[1].integer > kSignificantDigits - NumericMagnitude(number)) {
    std::string text;
    AppendNumeric(number, &text);
    return call.context.Fail("value out of range: " + text + " with " +
                             std::to_string(call[1].integer) +
                             " decimals exceeds the 15 digits of double precision; a cast to "
                             "numeric pads it with zeros");
  }
  return RoundNumeric(number, call[1].integer, kRounding, call.context);
}

// (operand, one bound, the other bound, count). `position` returns the bucket from 0 of an operand
// between the bounds.
template <Type kType>
Value WidthBucket(Call& call, int64_t (*position)(Call&)) {
  const int64_t count = call[3].integer;
  const int direction = Compare(kType, call[2], call[1]);
  if (count <= 0 || count == INT64_MAX)
    return call.context.Fail("invalid input: the count of width_bucket must be greater than zero");
  if (direction == 0)
    return call.context.Fail("invalid input: the bounds of width_bucket must differ");
  if (Compare(kType, call[0], call[1]) * direction < 0) return Value::Integer(0);
  if (Compare(kType, call[0], call[2]) * direction >= 0) return Value::Integer(count + 1);
  return Value::Integer(std::min(position(call) + 1, count));
}

Value BucketOfNumeric(Call& call) {
  return WidthBucket<Type::kNumeric>(call, [](Call& c) -> int64_t {
    const Value offset = SubtractNumeric(c[0], c[1], c.context);
    const Value width = SubtractNumeric(c[2], c[1], c.context);
    const Value scaled = c.context.failed() ? Value() : MultiplyNumeric(offset, c[3], c.context);
    if (c.context.failed()) return 0;
    return DivideNumeric(scaled, width, 0, Rounding::kTowardZero, c.context).integer;
  });
}

Value BucketOfDouble(Call& call) {
  if (std::isnan(call[0].real) || !std::isfinite(call[2].real - call[1].real))
    return call.context.Fail("invalid input: width_bucket needs a number and finite bounds");
  return WidthBucket<Type::kDouble>(call, [](Call& c) {
    const auto count = static_cast<double>(c[3].integer);
    const double position = count * (c[0].real - c[1].real) / (c[2].real - c[1].real);
    return position < count ? static_cast<int64_t>(position) : c[3].integer;
  });
}

void AddForFractions(FunctionCatalog& catalog, std::string_view name, Kernel on_double,
                     Kernel on_numeric) {
  catalog.Add(name, {Type::kDouble}, Type::kDouble, on_double);
  catalog.Add(name, {Type::kNumeric}, Type::kNumeric, on_numeric);
}

void AddRounding(FunctionCatalog& catalog) {
  using enum Type;
  AddForFractions(
      catalog, "round", [](Call& c) { return Value::Double(std::rint(c[0].real)); },
      RoundToScale<Rounding::kHalfAwayFromZero>);
  AddForFractions(
      catalog, "trunc", [](Call& c) { return Value::Double(std::trunc(c[0].real)); },
      RoundToScale<Rounding::kTowardZero>);
  AddForFractions(
      catalog, "ceil", [](Call& c) { return Value::Double(std::ceil(c[0].real)); },
      RoundToScale<Rounding::kUp>);
  AddForFractions(
      catalog, "floor", [](Call& c) { return Value::Double(std::floor(c[0].real)); },
      RoundToScale<Rounding::kDown>);
  catalog.Add("round", {kNumeric, kBigint}, kNumeric, RoundToScale<Rounding::kHalfAwayFromZero>);
  catalog.Add("trunc", {kNumeric, kBigint}, kNumeric, RoundToScale<Rounding::kTowardZero>);
  // The binder chooses these, because an overload would also attract integers.
  catalog.Add("(round)", {kDouble, kBigint}, kNumeric,
              RoundDoubleToScale<Rounding::kHalfAwayFromZero>);
  catalog.Add("(trunc)", {kDouble, kBigint}, kNumeric, RoundDoubleToScale<Rounding::kTowardZero>);
  catalog.Add("width_bucket", {kDouble, kDouble, kDouble, kBigint}, kBigint, BucketOfDouble);
  catalog.Add("width_bucket", {kNumeric, kNumeric, kNumeric, kBigint}, kBigint, BucketOfNumeric);
  catalog.AddAlias("ceiling", "ceil");
}

}  // namespace

void AddArithmetic(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("+", {kDouble, kDouble}, kDouble,
              [](Call& c) { return CheckedDouble(c, c[0].real + c[1].real, true); });
  catalog.Add("-", {kDouble, kDouble}, kDouble,
              [](Call& c) { return CheckedDouble(c, c[0].real - c[1].real, true); });
  catalog.Add("*", {kDouble, kDouble}, kDouble, MultiplyDoubles);
  catalog.Add("/", {kDouble, kDouble}, kDouble, DivideDoubles);
  catalog.Add("^", {kDouble, kDouble}, kDouble, PowerOfDoubles);
  catalog.Add("-", {kDouble}, kDouble, [](Call& c) { return Value::Double(-c[0].real); });

  catalog.Add("+", {kBigint, kBigint}, kBigint, AddBigints);
  catalog.Add("-", {kBigint, kBigint}, kBigint, SubtractBigints);
  catalog.Add("*", {kBigint, kBigint}, kBigint, MultiplyBigints);
  catalog.Add("/", {kBigint, kBigint}, kBigint, DivideBigints);
  catalog.Add("%", {kBigint, kBigint}, kBigint, ModuloBigints);
  catalog.Add("-", {kBigint}, kBigint, NegateBigint);

  catalog.Add("+", {kNumeric, kNumeric}, kNumeric, OnNumerics<AddNumeric>);
  catalog.Add("-", {kNumeric, kNumeric}, kNumeric, OnNumerics<SubtractNumeric>);
  catalog.Add("*", {kNumeric, kNumeric}, kNumeric, OnNumerics<MultiplyNumeric>);
  catalog.Add("/", {kNumeric, kNumeric}, kNumeric, OnNumerics<DivideNumeric>);
  catalog.Add("%", {kNumeric, kNumeric}, kNumeric, OnNumerics<ModuloNumeric>);
  catalog.Add("-", {kNumeric}, kNumeric, NegateNumeric);

  for (Type type : {kDouble, kBigint, kNumeric}) catalog.Add("+", {type}, type, FirstArgument);
  catalog.AddAlias("mod", "%");
  catalog.AddAlias("power", "^");
  catalog.AddAlias("pow", "^");
}

void AddMathFunctions(FunctionCatalog& catalog) {
  using enum Type;
  AddRounding(catalog);
  catalog.Add("abs", {kDouble}, kDouble,
              [](Call& c) { return Value::Double(std::abs(c[0].real)); });
  catalog.Add("abs", {kBigint}, kBigint,
              [](Call& c) { return c[0].integer < 0 ? NegateBigint(c) : c[0]; });
  catalog.Add("abs", {kNumeric}, kNumeric,
              [](Call& c) { return NumericSign(c[0]) < 0 ? NegateNumeric(c) : c[0]; });
  AddForFractions(
      catalog, "sign",
      [](Call& c) { return Value::Double((c[0].real > 0 ? 1 : 0) - (c[0].real < 0 ? 1 : 0)); },
      [](Call& c) { return Value::Integer(NumericSign(c[0])); });
  AddForFractions(catalog, "sqrt", SqrtOfDouble,
                  [](Call& c) { return SqrtNumeric(c[0], c.context); });
  // For standard deviations, which keep the scale of the variance.
  catalog.Add("(root)", {kNumeric}, kNumeric,
              [](Call& c) { return SqrtNumeric(c[0], NumericScale(c[0]), c.context); });
  catalog.Add("div", {kNumeric, kNumeric}, kNumeric, [](Call& c) {
    return DivideNumeric(c[0], c[1], 0, Rounding::kTowardZero, c.context);
  });
  catalog.Add("exp", {kDouble}, kDouble,
              [](Call& c) { return CheckedDouble(c, std::exp(c[0].real), false); });
  catalog.Add("ln", {kDouble}, kDouble,
              [](Call& c) { return CheckedLogarithm(c, std::log(c[0].real)); });
  catalog.Add("log10", {kDouble}, kDouble,
              [](Call& c) { return CheckedLogarithm(c, std::log10(c[0].real)); });
  catalog.AddAlias("log", "log10");
  catalog.Add("log", {kDouble, kDouble}, kDouble, LogarithmToBase);
  catalog.Add("pi", {}, kDouble, [](Call&) { return Value::Double(std::numbers::pi); });
}

}  // namespace kvd::sql
