// The ISO 8601 text forms of dates and timestamps.
#include <charconv>
#include <cmath>

#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// As written, without range checks.
struct DatetimeFields {
  CivilDate date;
  int64_t hour = 0;
  int64_t minute = 0;
  int64_t micros = 0;
  int64_t offset_sign = 0;  // 0 if there is no offset
  int64_t offset[3] = {};   // hours, minutes and seconds
  std::string_view zone;
};

bool TakeTwoDigits(Scanner& in, int64_t* field) {
  std::string_view digits = in.TakeDigits(2);
  *field = DigitsValue(digits);
  return !digits.empty();
}

bool TakeTime(Scanner& in, DatetimeFields* fields) {
  if (!TakeTwoDigits(in, &fields->hour) || !in.Take(':') || !TakeTwoDigits(in, &fields->minute)) {
    return false;
  }
  if (!in.Take(':')) return true;
  if (!TakeTwoDigits(in, &fields->micros)) return false;
  fields->micros *= kMicrosPerSecond;
  if (in.Take('.')) fields->micros += FractionMicros(in.TakeDigits());
  return true;
}

bool TakeOffset(Scanner& in, DatetimeFields* fields) {
  fields->offset_sign = in.TakeMinus() ? -1 : 1;
  std::string_view digits = in.TakeDigits(4);
  fields->offset[0] = DigitsValue(digits);
  if (digits.size() > 2) {
    fields->offset[1] = fields->offset[0] % 100;
    fields->offset[0] /= 100;
    return true;
  }
  for (size_t i = 1; i < 3 && in.Take(':'); ++i) {
    if (!TakeTwoDigits(in, &fields->offset[i])) return false;
  }
  return !digits.empty();
}

bool ReadDatetimeFields(std::string_view text, DatetimeFields* fields) {
  Scanner in{TrimSpaces(text)};
  std::string_view year = in.TakeDigits();
  fields->date.year = DigitsValue(year);
  if (year.size() < 4 || !in.Take('-') || !TakeTwoDigits(in, &fields->date.month) ||
      !in.Take('-') || !TakeTwoDigits(in, &fields->date.day)) {
    return false;
  }
  if (in.done()) return true;
  bool has_time = in.Take('T') || in.Take('t');
  if (!has_time && !in.SkipSpaces()) return false;
  if ((has_time || IsAsciiDigit(in.peek())) && !TakeTime(in, fields)) return false;
  in.SkipSpaces();
  if (in.peek() == '+' || in.peek() == '-') return TakeOffset(in, fields) && in.done();
  if (in.rest == "Z") {
    fields->offset_sign = 1;
    return true;
  }
  fields->zone = in.rest;
  return in.done() || IsAsciiLetter(in.peek());
}

}  // namespace

int64_t FractionMicros(std::string_view digits) {
  if (digits.size() <= 6) {
    int64_t micros = DigitsValue(digits);
    for (size_t i = digits.size(); i < 6; ++i) micros *= 10;
    return micros;
  }
  // PostgreSQL rounds in double precision, which decides the ties.
  std::string text = "0." + std::string(digits.substr(0, 40));
  double fraction = 0;
  std::from_chars(text.data(), text.data() + text.size(), fraction);
  return std::llrint(fraction * 1e6);
}

Value ParseDatetime(Type type, std::string_view text, Context& context) {
  DatetimeFields fields;
  if (!ReadDatetimeFields(text, &fields)) {
    return FailSyntax(type == Type::kTimestampTz ? "timestamp with time zone" : TypeName(type),
                      text, context);
  }
  std::optional<int64_t> time = MakeTimeOfDay(fields.hour, fields.minute, fields.micros);
  if (!time || !IsValidDate(fields.date)) {
    return context.Fail("date/time field value out of range: " + Printable(text));
  }
  if (fields.offset[0] > 15 || fields.offset[1] > 59 || fields.offset[2] > 59) {
    return context.Fail("time zone displacement out of range: " + Printable(text));
  }
  std::optional<absl::TimeZone> zone = context.zone;
  if (!fields.zone.empty()) zone = ResolveTimeZone(fields.zone, context);
  if (!zone) return {};
  int64_t days = ToDays(fields.date);
  if (type == Type::kDate) return Value::Integer(days);
  int64_t local = days * kMicrosPerDay + *time;
  if (type == Type::kTimestamp) return MakeTimestamp(local, context);
  if (fields.offset_sign == 0) return MakeTimestampTz(ToInstant(local, *zone), context);
  int64_t seconds = (fields.offset[0] * 60 + fields.offset[1]) * 60 + fields.offset[2];
  return MakeTimestampTz(local - fields.offset_sign * seconds * kMicrosPerSecond, context);
}

void AppendClock(uint64_t micros, std::string* out) {
  uint64_t seconds = micros / kMicrosPerSecond;
  AppendPadded(seconds / 3600, 2, out);
  out->push_back(':');
  AppendPadded(seconds / 60 % 60, 2, out);
  out->push_back(':');
  AppendPadded(seconds % 60, 2, out);
  if (micros % kMicrosPerSecond == 0) return;
  out->push_back('.');
  AppendPadded(micros % kMicrosPerSecond, 6, out);
  while (out->back() == '0') out->pop_back();
}

void AppendUtcOffset(int64_t seconds, std::string* out) {
  out->push_back(seconds < 0 ? '-' : '+');
  AppendClock(static_cast<uint64_t>(std::abs(seconds) * kMicrosPerSecond), out);
  while (out->ends_with(":00")) out->resize(out->size() - 3);
}

void AppendDatetime(Type type, int64_t value, const absl::TimeZone& zone, std::string* out) {
  int64_t local = type == Type::kTimestampTz ? ToLocal(value, zone) : value;
  CivilDate date = ToCivil(type == Type::kDate ? value : DayOf(local));
  AppendPadded(static_cast<uint64_t>(date.year), 4, out);
  out->push_back('-');
  AppendPadded(static_cast<uint64_t>(date.month), 2, out);
  out->push_back('-');
  AppendPadded(static_cast<uint64_t>(date.day), 2, out);
  if (type == Type::kDate) return;
  out->push_back(' ');
  AppendClock(static_cast<uint64_t>(TimeOfDay(local)), out);
  if (type == Type::kTimestampTz) AppendUtcOffset((local - value) / kMicrosPerSecond, out);
}

}  // namespace kvd::sql
