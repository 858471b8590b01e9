// extract, date_part, date_trunc and AT TIME ZONE.
#include <array>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/interval.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// The fields of extract that are not a TimeUnit.
enum class DerivedField : uint8_t {
  kEpoch,
  kDow,
  kIsoDow,
  kDoy,
  kIsoYear,
  kZone,
  kZoneHour,
  kZoneMinute,
};
constexpr std::string_view kDerivedFieldNames[] = {
    "epoch", "dow", "isodow", "doy", "isoyear", "timezone", "timezone_hour", "timezone_minute"};

// The name of a field and, if there is one, that of a time zone.
struct FieldAndZone {
  FieldAndZone(std::string_view field, std::string_view zone_name) : unit(FindTimeUnit(field)) {
    for (size_t i = 0; i < std::size(kDerivedFieldNames); ++i) {
      if (kDerivedFieldNames[i] == AsciiLowered(field)) derived = static_cast<DerivedField>(i);
    }
    Context context;
    zone = ResolveTimeZone(zone_name, context);
    zone_error = std::move(context.error);
  }

  std::optional<TimeUnit> unit;
  std::optional<DerivedField> derived;
  std::optional<absl::TimeZone> zone;
  std::string zone_error;
};

const FieldAndZone& PrepareField(Call& call) {
  const auto& field = Prepared<FieldAndZone>(call, call[0].bytes(), TextOr(call, 2, "UTC"));
  if (field.zone) NoteZone(*field.zone, call.context);
  return field;
}

Value FailUnit(Call& call, const FieldAndZone& field, Type type) {
  return call.context.Fail("unit " + Printable(call[0].bytes()) +
                           (field.unit || field.derived ? " not supported" : " not recognized") +
                           " for type " + std::string(TypeName(type)));
}

// Requires: `unit` is less than a day.
Value ExtractFromClock(TimeUnit unit, int64_t micros) {
  switch (unit) {
    case TimeUnit::kMicrosecond: return Value::Integer(micros % kMicrosPerMinute);
    case TimeUnit::kMillisecond: return Value::Decimal(micros % kMicrosPerMinute, 3);
    case TimeUnit::kSecond: return Value::Decimal(micros % kMicrosPerMinute, 6);
    case TimeUnit::kMinute: return Value::Integer(micros / kMicrosPerMinute % 60);
    default: return Value::Integer(micros / kMicrosPerHour);
  }
}

// Requires: `unit` is at least a day.
int64_t ExtractFromDay(TimeUnit unit, int64_t days) {
  CivilDate date = ToCivil(days);
  switch (unit) {
    case TimeUnit::kDay: return date.day;
    case TimeUnit::kWeek: return IsoWeek(days);
    case TimeUnit::kMonth: return date.month;
    case TimeUnit::kQuarter: return (date.month + 2) / 3;
    case TimeUnit::kYear: return date.year;
    case TimeUnit::kDecade: return date.year / 10;
    case TimeUnit::kCentury: return (date.year + 99) / 100;
    default: return (date.year + 999) / 1000;
  }
}

template <Type kType>
Value ExtractFromTime(Call& call) {
  const FieldAndZone& field = PrepareField(call);
  int64_t time = kType == Type::kDate ? call[1].integer * kMicrosPerDay : call[1].integer;
  int64_t local = kType == Type::kTimestampTz ? ToLocal(time, call.context.zone) : time;
  int64_t days = DayOf(local);
  if (field.unit >= TimeUnit::kDay) return Value::Integer(ExtractFromDay(*field.unit, days));
  if (field.unit && kType != Type::kDate) return ExtractFromClock(*field.unit, TimeOfDay(local));
  if (!field.derived || (field.derived >= DerivedField::kZone && kType != Type::kTimestampTz)) {
    return FailUnit(call, field, kType);
  }
  int64_t offset = (local - time) / kMicrosPerSecond;
  switch (*field.derived) {
    case DerivedField::kEpoch:
      return kType == Type::kDate ? Value::Integer(days * 86400) : Value::Decimal(time, 6);
    case DerivedField::kDow: return Value::Integer(IsoWeekday(days) % 7);
    case DerivedField::kIsoDow: return Value::Integer(IsoWeekday(days));
    case DerivedField::kDoy: return Value::Integer(DayOfYear(days));
    case DerivedField::kIsoYear: return Value::Integer(IsoYear(days));
    case DerivedField::kZone: return Value::Integer(offset);
    case DerivedField::kZoneHour: return Value::Integer(offset / 3600);
    default: return Value::Integer(offset / 60 % 60);
  }
}

// The seconds of an interval's whole years of 365.25 days, other months of 30 days, and days.
std::array<int64_t, 3> CalendarSeconds(const Value& interval) {
  return {int64_t{interval.scale} / 12 * 31557600, int64_t{interval.scale} % 12 * 2592000,
          int64_t{interval.size} * 86400};
}

Value ExtractFromInterval(Call& call) {
  const FieldAndZone& field = PrepareField(call);
  if (field.derived == DerivedField::kEpoch) {
    auto [years, months, days] = CalendarSeconds(call[1]);
    return AddNumeric(Value::Integer(years + months + days), Value::Decimal(call[1].integer, 6),
                      call.context);
  }
  if (!field.unit || field.unit == TimeUnit::kWeek) return FailUnit(call, field, Type::kInterval);
  if (field.unit < TimeUnit::kDay) return ExtractFromClock(*field.unit, call[1].integer);
  switch (*field.unit) {
    case TimeUnit::kDay: return Value::Integer(call[1].size);
    case TimeUnit::kMonth: return Value::Integer(call[1].scale % 12);
    case TimeUnit::kQuarter: return Value::Integer(call[1].scale % 12 / 3 + 1);
    default: return Value::Integer(call[1].scale / UnitLength(*field.unit).months);
  }
}

// Adds in PostgreSQL's order, which decides the last digit.
template <Type kType>
Value DatePart(Call& call) {
  Value exact = kType == Type::kInterval ? ExtractFromInterval(call) : ExtractFromTime<kType>(call);
  if (exact.is_null()) return exact;
  if (PrepareField(call).derived == DerivedField::kEpoch) {
    double seconds = static_cast<double>(call[1].integer) / 1e6;
    if (kType != Type::kInterval) return Value::Double(seconds);
    for (int64_t part : CalendarSeconds(call[1])) seconds += static_cast<double>(part);
    return Value::Double(seconds);
  }
  if (exact.scale == 0) return Value::Double(static_cast<double>(exact.integer));
  int64_t fraction = exact.integer % kMicrosPerSecond;
  double unit = exact.scale == 3 ? 1e3 : 1e6;
  return Value::Double(static_cast<double>(exact.integer - fraction) / unit +
                       static_cast<double>(fraction) / unit);
}

int64_t TruncateLocal(TimeUnit unit, int64_t local) {
  if (unit < TimeUnit::kDay) {
    return local - FloorModulo(local, static_cast<int64_t>(UnitLength(unit).micros));
  }
  int64_t days = DayOf(local);
  if (unit == TimeUnit::kWeek) days -= IsoWeekday(days) - 1;
  if (unit >= TimeUnit::kMonth) {
    CivilDate date = ToCivil(days);
    // Centuries and millennia begin with a year that ends in 1.
    int64_t origin = unit > TimeUnit::kDecade ? 12 : 0;
    int64_t months = date.year * 12 + date.month - 1;
    months -= FloorModulo(months - origin, UnitLength(unit).months);
    days = ToDays({FloorDivide(months, 12), FloorModulo(months, 12) + 1, 1});
  }
  return days * kMicrosPerDay;
}

Value TruncateTimestamp(Call& call) {
  const FieldAndZone& field = PrepareField(call);
  if (!field.unit) return FailUnit(call, field, Type::kTimestamp);
  return MakeTimestamp(TruncateLocal(*field.unit, call[1].integer), call.context);
}

Value TruncateTimestampTz(Call& call) {
  const FieldAndZone& field = PrepareField(call);
  if (!field.zone) return call.context.Fail(field.zone_error);
  if (!field.unit) return FailUnit(call, field, Type::kTimestampTz);
  const absl::TimeZone& zone = call.arguments.size() == 3 ? *field.zone : call.context.zone;
  int64_t local = ToLocal(call[1].integer, zone);
  int64_t truncated = TruncateLocal(*field.unit, local);
  // Within a day the offset stays, so that the two passes of a repeated hour remain distinct.
  return MakeTimestampTz(field.unit < TimeUnit::kDay ? call[1].integer - (local - truncated)
                                                     : ToInstant(truncated, zone),
                         call.context);
}

template <Type kFrom>
Value AtTimeZone(Call& call) {
  const auto& named = Prepared<FieldAndZone>(call, "", call[0].bytes());
  if (!named.zone) return call.context.Fail(named.zone_error);
  if (kFrom == Type::kTimestamp) {
    return MakeTimestampTz(ToInstant(call[1].integer, *named.zone), call.context);
  }
  return MakeTimestamp(ToLocal(call[1].integer, *named.zone), call.context);
}

}  // namespace

void AddDatetimeFields(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("extract", {kText, kTimestampTz}, kNumeric, ExtractFromTime<kTimestampTz>);
  catalog.Add("extract", {kText, kTimestamp}, kNumeric, ExtractFromTime<kTimestamp>);
  catalog.Add("extract", {kText, kDate}, kNumeric, ExtractFromTime<kDate>);
  catalog.Add("extract", {kText, kInterval}, kNumeric, ExtractFromInterval);
  catalog.Add("date_part", {kText, kTimestampTz}, kDouble, DatePart<kTimestampTz>);
  catalog.Add("date_part", {kText, kTimestamp}, kDouble, DatePart<kTimestamp>);
  catalog.Add("date_part", {kText, kDate}, kDouble, [](Call& c) {
    Value arguments[] = {c[0], Value::Integer(c[1].integer * kMicrosPerDay)};
    Call at_midnight{arguments, c.context, c.cache};
    return DatePart<kTimestamp>(at_midnight);
  });
  catalog.Add("date_part", {kText, kInterval}, kDouble, DatePart<kInterval>);
  catalog.Add("date_trunc", {kText, kTimestampTz}, kTimestampTz, TruncateTimestampTz);
  catalog.Add("date_trunc", {kText, kTimestamp}, kTimestamp, TruncateTimestamp);
  catalog.Add("date_trunc", {kText, kTimestampTz, kText}, kTimestampTz, TruncateTimestampTz);
  catalog.Add("timezone", {kText, kTimestampTz}, kTimestamp, AtTimeZone<kTimestampTz>);
  catalog.Add("timezone", {kText, kTimestamp}, kTimestampTz, AtTimeZone<kTimestamp>);
}

}  // namespace kvd::sql
