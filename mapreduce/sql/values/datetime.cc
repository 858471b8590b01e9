// The calendar. <chrono> converts dates without the loops of Abseil's civil time.
#include "mapreduce/sql/values/datetime.h"

#include <chrono>

namespace kvd::sql {
namespace {

constexpr int64_t kFirstDay = -719162;  // 0001-01-01
constexpr int64_t kLastDay = 2932896;   // 9999-12-31

bool IsDayInRange(int64_t days) { return days >= kFirstDay && days <= kLastDay; }

Value FailYears(std::string_view type, Context& context) {
  return context.Fail(std::string(type) + " out of range: the year must be between 1 and 9999");
}

std::chrono::year_month ToYearMonth(int64_t year, int64_t month) {
  return {std::chrono::year(static_cast<int>(year)),
          std::chrono::month(static_cast<unsigned>(month))};
}

}  // namespace

CivilDate ToCivil(int64_t days) {
  std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(days))};
  return {static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
          static_cast<unsigned>(date.day())};
}

int64_t ToDays(const CivilDate& date) {
  std::chrono::sys_days first = ToYearMonth(date.year, date.month) / 1;
  return first.time_since_epoch().count() + date.day - 1;
}

int64_t DaysInMonth(int64_t year, int64_t month) {
  return static_cast<unsigned>((ToYearMonth(year, month) / std::chrono::last).day());
}

bool IsValidDate(const CivilDate& date) {
  return date.year >= 1 && date.year <= kYearMax && date.month >= 1 && date.month <= 12 &&
         date.day >= 1 && date.day <= DaysInMonth(date.year, date.month);
}

std::optional<int64_t> MakeTimeOfDay(int64_t hour, int64_t minute, int64_t micros) {
  if (hour < 0 || hour > 24 || minute < 0 || minute > 59) return std::nullopt;
  if (micros < 0 || micros > kMicrosPerMinute) return std::nullopt;
  int64_t time = hour * kMicrosPerHour + minute * kMicrosPerMinute + micros;
  return time <= kMicrosPerDay ? std::optional(time) : std::nullopt;
}

int64_t DayOfYear(int64_t days) { return days - ToDays({ToCivil(days).year, 1, 1}) + 1; }

Value MakeDate(int64_t days, Context& context) {
  return IsDayInRange(days) ? Value::Integer(days) : FailYears("date", context);
}

Value MakeTimestamp(int64_t local, Context& context) {
  return IsDayInRange(DayOf(local)) ? Value::Integer(local) : FailYears("timestamp", context);
}

Value MakeTimestampTz(int64_t instant, Context& context) {
  int64_t day = DayOf(instant);
  // The zone matters only near the ends of the range.
  if (IsDayInRange(day - 1) != IsDayInRange(day + 1)) day = DayOf(ToLocal(instant, context.zone));
  return IsDayInRange(day) ? Value::Integer(instant) : FailYears("timestamp", context);
}

}  // namespace kvd::sql
