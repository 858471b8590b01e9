// Arithmetic on dates, timestamps and intervals, and their construction from numbers.
#include <algorithm>
#include <cmath>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/interval.h"

namespace kvd::sql {
namespace {

// Keeps a number of days or microseconds out of range if it is, but far from an overflow.
int64_t Saturated(__int128 number) {
  constexpr int64_t kBound = int64_t{1} << 62;
  return static_cast<int64_t>(std::clamp<__int128>(number, -kBound, kBound));
}

template <int kSign>
Value AddDays(Call& call) {
  return MakeDate(call[0].integer + kSign * Saturated(call[1].integer), call.context);
}

// A day that the new month lacks becomes its last day.
int64_t AddMonths(int64_t local, int64_t months) {
  if (months == 0) return local;
  CivilDate date = ToCivil(DayOf(local));
  int64_t total = date.year * 12 + date.month - 1 + months;
  date.year = FloorDivide(total, 12);
  date.month = FloorModulo(total, 12) + 1;
  date.day = std::min(date.day, DaysInMonth(date.year, date.month));
  return ToDays(date) * kMicrosPerDay + TimeOfDay(local);
}

template <Type kType, int kSign>
Value AddInterval(Call& call) {
  Interval span = kSign > 0 ? Interval::Of(call[1]) : -Interval::Of(call[1]);
  __int128 days = __int128{span.days} * kMicrosPerDay;
  int64_t time = kType == Type::kDate ? call[0].integer * kMicrosPerDay : call[0].integer;
  if (kType != Type::kTimestampTz) {
    return MakeTimestamp(Saturated(AddMonths(time, span.months) + days + span.micros),
                         call.context);
  }
  // Months and days keep the local time of day.
  const absl::TimeZone& zone = call.context.zone;
  if (span.months != 0) time = ToInstant(AddMonths(ToLocal(time, zone), span.months), zone);
  if (span.days != 0) {
    Value local = MakeTimestamp(Saturated(ToLocal(time, zone) + days), call.context);
    if (local.is_null()) return local;
    time = ToInstant(local.integer, zone);
  }
  return MakeTimestampTz(Saturated(time + span.micros), call.context);
}

Value SubtractTimestamps(Call& call) {
  int64_t micros = call[0].integer - call[1].integer;
  return MakeInterval({0, micros / kMicrosPerDay, micros % kMicrosPerDay}, call.context);
}

// Fractions of months become days, at 30 days each, and fractions of days become microseconds.
// The roundings are PostgreSQL's.
Value MakeFractionalInterval(double months, double days, double micros, Context& context) {
  auto to_six_places = [](double number) { return std::rint(number * 1e6) / 1e6; };
  if (!(std::abs(months) < 0x1p31 && std::abs(days) < 0x1p31)) {
    return context.Fail("interval out of range");
  }
  double month_days = to_six_places((months - std::trunc(months)) * 30);
  double seconds =
      to_six_places((days - std::trunc(days) + month_days - std::trunc(month_days)) * 86400);
  double carried_days = std::trunc(seconds / 86400);
  micros = std::rint(micros + (seconds - carried_days * 86400) * 1e6);
  if (!(micros >= -0x1p63 && micros < 0x1p63)) return context.Fail("interval out of range");
  auto whole_days = static_cast<int64_t>(std::trunc(days) + std::trunc(month_days) + carried_days);
  return MakeInterval({static_cast<int64_t>(months), whole_days, static_cast<int64_t>(micros)},
                      context);
}

Value MultiplyInterval(Call& call) {
  double factor = call[1].real;
  return MakeFractionalInterval(call[0].scale * factor, call[0].size * factor,
                                static_cast<double>(call[0].integer) * factor, call.context);
}

Value DivideInterval(Call& call) {
  double divisor = call[1].real;
  if (divisor == 0) return call.context.Fail("division by zero");
  return MakeFractionalInterval(call[0].scale / divisor, call[0].size / divisor,
                                static_cast<double>(call[0].integer) / divisor, call.context);
}

// Subtracts field by field, and borrows the days of the earlier time's month.
Value AgeBetween(Call& call, const absl::TimeZone& zone) {
  int64_t later = ToLocal(std::max(call[0].integer, call[1].integer), zone);
  int64_t earlier = ToLocal(std::min(call[0].integer, call[1].integer), zone);
  CivilDate to = ToCivil(DayOf(later));
  CivilDate from = ToCivil(DayOf(earlier));
  int64_t micros = TimeOfDay(later) - TimeOfDay(earlier);
  Interval age{(to.year - from.year) * 12 + to.month - from.month,
               to.day - from.day + DayOf(micros), TimeOfDay(micros)};
  for (; age.days < 0; --age.months) age.days += DaysInMonth(from.year, from.month);
  return MakeInterval(call[0].integer < call[1].integer ? -age : age, call.context);
}

// (stride, time, origin)
template <Value (*kMake)(int64_t, Context&)>
Value BinTimestamp(Call& call) {
  Interval span = Interval::Of(call[0]);
  if (span.months != 0) {
    return call.context.Fail(
        "timestamps cannot be binned into intervals containing months or years");
  }
  int64_t stride = Saturated(__int128{span.days} * kMicrosPerDay + span.micros);
  if (stride <= 0) return call.context.Fail("stride must be greater than zero");
  return kMake(call[1].integer - FloorModulo(call[1].integer - call[2].integer, stride),
               call.context);
}

Value DateFromFields(Call& call) {
  CivilDate date{call[0].integer, call[1].integer, call[2].integer};
  if (IsValidDate(date)) return Value::Integer(ToDays(date));
  return call.context.Fail("date field value out of range: " + std::to_string(date.year) + "-" +
                           std::to_string(date.month) + "-" + std::to_string(date.day));
}

Value TimestampFromFields(Call& call) {
  Value date = DateFromFields(call);
  if (date.is_null()) return date;
  double seconds = call[5].real;
  int64_t micros = std::abs(seconds) < 100 ? std::llrint(seconds * 1e6) : -1;
  std::optional<int64_t> time = MakeTimeOfDay(call[3].integer, call[4].integer, micros);
  if (time) return MakeTimestamp(date.integer * kMicrosPerDay + *time, call.context);
  return call.context.Fail("time field value out of range: " + std::to_string(call[3].integer) +
                           ":" + std::to_string(call[4].integer) + ":" + std::to_string(seconds));
}

Value TimestampFromEpoch(Call& call) {
  // PostgreSQL rounds the microseconds since 2000.
  constexpr int64_t kSecondsTo2000 = 946684800;
  if (std::isnan(call[0].real)) return call.context.Fail("timestamp cannot be NaN");
  double seconds = std::clamp(call[0].real, -1e12, 1e12) - kSecondsTo2000;
  return MakeTimestampTz(std::llrint(seconds * 1e6) + kSecondsTo2000 * kMicrosPerSecond,
                         call.context);
}

template <Type kType>
void AddIntervalOperators(FunctionCatalog& catalog, Type result) {
  catalog.Add("+", {kType, Type::kInterval}, result, AddInterval<kType, 1>);
  catalog.Add("+", {Type::kInterval, kType}, result, Commuted<AddInterval<kType, 1>>);
  catalog.Add("-", {kType, Type::kInterval}, result, AddInterval<kType, -1>);
}

}  // namespace

void AddDatetimeArithmetic(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("+", {kDate, kBigint}, kDate, AddDays<1>);
  catalog.Add("+", {kBigint, kDate}, kDate, Commuted<AddDays<1>>);
  catalog.Add("-", {kDate, kBigint}, kDate, AddDays<-1>);
  catalog.Add("-", {kDate, kDate}, kBigint,
              [](Call& c) { return Value::Integer(c[0].integer - c[1].integer); });
  catalog.Add("-", {kTimestampTz, kTimestampTz}, kInterval, SubtractTimestamps);
  catalog.Add("-", {kTimestamp, kTimestamp}, kInterval, SubtractTimestamps);
  AddIntervalOperators<kTimestampTz>(catalog, kTimestampTz);
  AddIntervalOperators<kTimestamp>(catalog, kTimestamp);
  AddIntervalOperators<kDate>(catalog, kTimestamp);

  catalog.Add("+", {kInterval, kInterval}, kInterval, [](Call& c) {
    return MakeInterval(Interval::Of(c[0]) + Interval::Of(c[1]), c.context);
  });
  catalog.Add("-", {kInterval, kInterval}, kInterval, [](Call& c) {
    return MakeInterval(Interval::Of(c[0]) + -Interval::Of(c[1]), c.context);
  });
  catalog.Add("-", {kInterval}, kInterval,
              [](Call& c) { return MakeInterval(-Interval::Of(c[0]), c.context); });
  catalog.Add("*", {kInterval, kDouble}, kInterval, MultiplyInterval);
  catalog.Add("*", {kDouble, kInterval}, kInterval, Commuted<MultiplyInterval>);
  catalog.Add("/", {kInterval, kDouble}, kInterval, DivideInterval);

  catalog.Add("age", {kTimestampTz, kTimestampTz}, kInterval,
              [](Call& c) { return AgeBetween(c, c.context.zone); });
  catalog.Add("age", {kTimestamp, kTimestamp}, kInterval,
              [](Call& c) { return AgeBetween(c, absl::UTCTimeZone()); });
  catalog.Add("date_bin", {kInterval, kTimestampTz, kTimestampTz}, kTimestampTz,
              BinTimestamp<MakeTimestampTz>);
  catalog.Add("date_bin", {kInterval, kTimestamp, kTimestamp}, kTimestamp,
              BinTimestamp<MakeTimestamp>);
  catalog.Add("make_date", {kBigint, kBigint, kBigint}, kDate, DateFromFields);
  catalog.Add("make_timestamp", {kBigint, kBigint, kBigint, kBigint, kBigint, kDouble}, kTimestamp,
              TimestampFromFields);
  catalog.Add("to_timestamp", {kDouble}, kTimestampTz, TimestampFromEpoch);
}

}  // namespace kvd::sql
