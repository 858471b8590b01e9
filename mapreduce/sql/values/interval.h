// Intervals, their text form, and the names of time units. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// The fields are wider than those of a Value, so that a sum of two intervals cannot overflow.
struct Interval {
  static Interval Of(const Value& value) { return {value.scale, value.size, value.integer}; }
  Interval operator-() const { return {-months, -days, -micros}; }
  Interval operator+(const Interval& other) const {
    return {months + other.months, days + other.days, micros + other.micros};
  }

  int64_t months = 0;
  int64_t days = 0;
  __int128 micros = 0;
};

// Fails the context if a field does not fit in a Value.
Value MakeInterval(const Interval& interval, Context& context);

enum class TimeUnit : uint8_t {
  kMicrosecond,
  kMillisecond,
  kSecond,
  kMinute,
  kHour,
  kDay,
  kWeek,
  kMonth,
  kQuarter,
  kYear,
  kDecade,
  kCentury,
  kMillennium,
};

// By its singular, plural or abbreviation, in any case.
std::optional<TimeUnit> FindTimeUnit(std::string_view name);
// One unit, in exactly one of the fields.
Interval UnitLength(TimeUnit unit);

Value ParseInterval(std::string_view text, Context& context);
// In the IntervalStyle postgres.
void AppendInterval(const Value& value, std::string* out);

}  // namespace kvd::sql
