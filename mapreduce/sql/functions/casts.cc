// Casts, and the functions that apply a type's modifiers.
#include <cmath>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/double_text.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/text_form.h"

namespace kvd::sql {
namespace {

Value DoubleToBigint(Call& call) {
  double rounded = std::rint(call[0].real);
  if (rounded >= -0x1p63 && rounded < 0x1p63) return Value::Integer(static_cast<int64_t>(rounded));
  std::string message = "bigint out of range: ";
  AppendDouble(call[0].real, &message);
  return call.context.Fail(message);
}

template <Type kTo>
Value JsonToScalar(Call& call) {
  JsonKind kind = KindOfJson(call[0].bytes());
  if (kind != (kTo == Type::kBoolean ? JsonKind::kBoolean : JsonKind::kNumber)) {
    std::string_view name = kind == JsonKind::kNumber ? "numeric" : JsonKindName(kind);
    return call.context.Fail("cannot cast jsonb " + std::string(name) + " to type " +
                             std::string(TypeName(kTo)));
  }
  if (kTo != Type::kBigint) return ParseValue(kTo, call[0].bytes(), call.context);
  Value number = ParseNumeric(call[0].bytes(), call.context);
  return number.is_null() ? number : NumericToBigint(number, call.context);
}

template <class Narrow>
Value CheckIntegerRange(Call& call) {
  if (static_cast<Narrow>(call[0].integer) == call[0].integer) return call[0];
  return call.context.Fail(std::string(sizeof(Narrow) == 2 ? "smallint" : "integer") +
                           " out of range: " + std::to_string(call[0].integer));
}

Value ApplyNumericModifiers(Call& call) {
  int64_t precision = call[1].integer;
  int64_t scale = call[2].integer;
  if (precision < 1 || precision > kNumericDigitsMax) {
    return call.context.Fail("NUMERIC precision " + std::to_string(precision) +
                             " must be between 1 and 1000");
  }
  if (scale < -kNumericDigitsMax || scale > kNumericDigitsMax) {
    return call.context.Fail("NUMERIC scale " + std::to_string(scale) +
                             " must be between -1000 and 1000");
  }
  Value rounded = RoundNumeric(call[0], scale, Rounding::kHalfAwayFromZero, call.context);
  if (NumericSign(rounded) == 0 || NumericMagnitude(rounded) <= precision - scale) return rounded;
  std::string message = "numeric field overflow: ";
  AppendNumeric(call[0], &message);
  return call.context.Fail(message + " does not fit precision " + std::to_string(precision) +
                           ", scale " + std::to_string(scale));
}

void AddTextCasts(FunctionCatalog& catalog, Type type) {
  catalog.Add(kCastName, {Type::kText}, type, nullptr).kernel = [type](Call& call) {
    return ParseValue(type, call[0].bytes(), call.context);
  };
  catalog.Add(kCastName, {type}, Type::kText, nullptr).kernel = [type](Call& call) {
    if (call[0].has_bytes()) return call[0];
    auto& text = call.Cached<std::string>();
    text.clear();
    AppendText(type, call[0], call.context, &text);
    return call.context.arena.Copy(text);
  };
}

void AddDatetimeCasts(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add(kCastName, {kDate}, kTimestamp,
              [](Call& c) { return Value::Integer(c[0].integer * kMicrosPerDay); });
  catalog.Add(kCastName, {kDate}, kTimestampTz, [](Call& c) {
    return MakeTimestampTz(ToInstant(c[0].integer * kMicrosPerDay, c.context.zone), c.context);
  });
  catalog.Add(kCastName, {kTimestamp}, kDate,
              [](Call& c) { return Value::Integer(DayOf(c[0].integer)); });
  catalog.Add(kCastName, {kTimestamp}, kTimestampTz, [](Call& c) {
    return MakeTimestampTz(ToInstant(c[0].integer, c.context.zone), c.context);
  });
  catalog.Add(kCastName, {kTimestampTz}, kDate, [](Call& c) {
    return MakeDate(DayOf(ToLocal(c[0].integer, c.context.zone)), c.context);
  });
  catalog.Add(kCastName, {kTimestampTz}, kTimestamp, [](Call& c) {
    return MakeTimestamp(ToLocal(c[0].integer, c.context.zone), c.context);
  });
}

}  // namespace

void AddCasts(FunctionCatalog& catalog) {
  using enum Type;
  for (Type type :
       {kBoolean, kBigint, kNumeric, kDouble, kDate, kTimestamp, kTimestampTz, kInterval, kJson}) {
    AddTextCasts(catalog, type);
  }
  AddDatetimeCasts(catalog);
  catalog.Add(kCastName, {kBoolean}, kBigint, FirstArgument);
  catalog.Add(kCastName, {kBigint}, kBoolean,
              [](Call& c) { return Value::Boolean(c[0].integer != 0); });
  catalog.Add(kCastName, {kBigint}, kNumeric, FirstArgument);
  catalog.Add(kCastName, {kBigint}, kDouble,
              [](Call& c) { return Value::Double(static_cast<double>(c[0].integer)); });
  catalog.Add(kCastName, {kNumeric}, kBigint,
              [](Call& c) { return NumericToBigint(c[0], c.context); });
  catalog.Add(kCastName, {kNumeric}, kDouble,
              [](Call& c) { return NumericToDouble(c[0], c.context); });
  catalog.Add(kCastName, {kDouble}, kBigint, DoubleToBigint);
  catalog.Add(kCastName, {kDouble}, kNumeric,
              [](Call& c) { return DoubleToNumeric(c[0].real, c.context); });
  catalog.Add(kCastName, {kJson}, kBoolean, JsonToScalar<kBoolean>);
  catalog.Add(kCastName, {kJson}, kBigint, JsonToScalar<kBigint>);
  catalog.Add(kCastName, {kJson}, kNumeric, JsonToScalar<kNumeric>);
  catalog.Add(kCastName, {kJson}, kDouble, JsonToScalar<kDouble>);

  catalog.Add("int2", {kBigint}, kBigint, CheckIntegerRange<int16_t>);
  catalog.Add("int4", {kBigint}, kBigint, CheckIntegerRange<int32_t>);
  catalog.Add("numeric", {kNumeric, kBigint, kBigint}, kNumeric, ApplyNumericModifiers);
}

}  // namespace kvd::sql
