// The calendar, time zones, and the text forms of dates and timestamps. Pure.
//
// A local time is a timestamp without time zone, and an instant is a timestamptz, both as in Value.
// Dates and local times are in the years 1 to 9999, as is an instant in the query's time zone.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

inline constexpr int64_t kMicrosPerSecond = 1000000;
inline constexpr int64_t kMicrosPerMinute = 60 * kMicrosPerSecond;
inline constexpr int64_t kMicrosPerHour = 60 * kMicrosPerMinute;
inline constexpr int64_t kMicrosPerDay = 24 * kMicrosPerHour;
inline constexpr int kYearMax = 9999;

// These two round down. Requires: divisor > 0.
inline int64_t FloorDivide(int64_t dividend, int64_t divisor) {
  return dividend / divisor - (dividend % divisor < 0 ? 1 : 0);
}
inline int64_t FloorModulo(int64_t dividend, int64_t divisor) {
  return dividend % divisor + (dividend % divisor < 0 ? divisor : 0);
}
inline int64_t DayOf(int64_t local) { return FloorDivide(local, kMicrosPerDay); }
inline int64_t TimeOfDay(int64_t local) { return FloorModulo(local, kMicrosPerDay); }

struct CivilDate {
  int64_t year = 1;
  int64_t month = 1;
  int64_t day = 1;
};

// These three require a year between -32767 and 32767, and a month between 1 and 12.
CivilDate ToCivil(int64_t days);
int64_t ToDays(const CivilDate& date);
int64_t DaysInMonth(int64_t year, int64_t month);
// Accepts any numbers.
bool IsValidDate(const CivilDate& date);
// Allows 24:00:00 and a 60th second, as PostgreSQL does. Nothing if a field is out of range.
std::optional<int64_t> MakeTimeOfDay(int64_t hour, int64_t minute, int64_t micros);

// From 1.
int64_t DayOfYear(int64_t days);
// Monday is 1, and Sunday 7.
inline int64_t IsoWeekday(int64_t days) { return FloorModulo(days + 3, 7) + 1; }
// An ISO week belongs to the year of its Thursday.
inline int64_t IsoYear(int64_t days) { return ToCivil(days + 4 - IsoWeekday(days)).year; }
inline int64_t IsoWeek(int64_t days) { return (DayOfYear(days + 4 - IsoWeekday(days)) + 6) / 7; }

// These three fail the context if the value is out of range.
Value MakeDate(int64_t days, Context& context);
Value MakeTimestamp(int64_t local, Context& context);
Value MakeTimestampTz(int64_t instant, Context& context);

// A zone that is named in a value or an argument: like FindTimeZone, but common abbreviations such
// as CET and PDT are fixed offsets. Fails the context if there is no such zone.
std::optional<absl::TimeZone> ResolveTimeZone(std::string_view name, Context& context);
// Adds the zone to the context's used zones, unless it is UTC. ResolveTimeZone calls it.
void NoteZone(const absl::TimeZone& zone, Context& context);
// The zone's name, a space and a hash of its offsets from 1800 to 2100 in this store's database.
std::string ZoneRules(const absl::TimeZone& zone);
int64_t ToLocal(int64_t instant, const absl::TimeZone& zone);
// A skipped local time has the offset from before the transition, and a repeated one that from
// after it.
int64_t ToInstant(int64_t local, const absl::TimeZone& zone);

// Requires: `type` is date, timestamp or timestamptz.
Value ParseDatetime(Type type, std::string_view text, Context& context);
void AppendDatetime(Type type, int64_t value, const absl::TimeZone& zone, std::string* out);

// The microseconds of the digits after a decimal point, rounded.
int64_t FractionMicros(std::string_view digits);
// HH:MM:SS, and a fraction if there is one. The hours are not limited.
void AppendClock(uint64_t micros, std::string* out);
// +HH, with minutes and seconds if there are any.
void AppendUtcOffset(int64_t seconds, std::string* out);

}  // namespace kvd::sql
