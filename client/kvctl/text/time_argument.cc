#include "client/kvctl/text/time_argument.h"

#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/civil_time.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/units/duration.h"

namespace kvd::kvctl {
namespace {

// Unix times in seconds, milliseconds and microseconds lie between these. As timestamps, they would
// all be in 1970.
constexpr uint64_t kUnixTimeMin = 1'000'000'000;
constexpr uint64_t kUnixTimeMax = 10'000'000'000'000'000;
// A time that the cluster has printed may be ahead of this machine's clock.
constexpr absl::Duration kClockSkewMax = absl::Seconds(5);

absl::Status Invalid(absl::string_view why) { return absl::InvalidArgumentError(why); }

// JSON output has timestamps in quotes.
std::string Trimmed(const std::string& text) {
  size_t first = text.find_first_not_of(" \t\r\n\"");
  if (first == std::string::npos) return "";
  return text.substr(first, text.find_last_not_of(" \t\r\n\"") + 1 - first);
}

std::optional<uint64_t> ParseNumber(const std::string& text) {
  uint64_t number = 0;
  bool parsed = absl::StartsWithIgnoreCase(text, "0x") ? absl::SimpleHexAtoi(text, &number)
                                                       : absl::SimpleAtoi(text, &number);
  return parsed ? std::optional(number) : std::nullopt;
}

absl::StatusOr<TimeArgument> FromNumber(uint64_t number, const TimeContext& context) {
  if (number < kUnixTimeMin && !context.small_numbers)
    return Invalid("is not a kvd timestamp; a duration needs a unit, as in 90s, 5m, 2h or 1d");
  if (number >= kUnixTimeMin && number < kUnixTimeMax)
    return Invalid(
        "is not a kvd timestamp; instead of a Unix time, use the form 2026-03-01T14:30:00Z");
  return TimeArgument{Timestamp(number), /*exact=*/true};
}

std::optional<absl::Duration> ParseAge(absl::string_view text) {
  if (!absl::ConsumeSuffix(&text, " ago")) absl::ConsumePrefix(&text, "-");
  return units::DurationFromText(text);
}

// Tries the format with and without seconds. A text without an offset is read as UTC.
std::optional<absl::Time> ParseWithMinutes(absl::string_view date, absl::string_view offset,
                                           const std::string& text) {
  for (const char* clock : {"%H:%M:%E*S", "%H:%M"}) {
    absl::Time time;
    if (absl::ParseTime(absl::StrCat(date, clock, offset), text, &time, nullptr) &&
        time != absl::InfinitePast() && time != absl::InfiniteFuture())
      return time;
  }
  return std::nullopt;
}

std::optional<absl::Time> ParseDateAndTime(const std::string& text, absl::string_view offset) {
  auto time = ParseWithMinutes("%Y-%m-%d%ET", offset, text);
  return time ? time : ParseWithMinutes("%Y-%m-%d ", offset, text);
}

absl::StatusOr<absl::Time> FromTimeOfDay(absl::Duration since_midnight,
                                         const TimeContext& context) {
  absl::Duration fraction;
  int64_t seconds = absl::IDivDuration(since_midnight, absl::Seconds(1), &fraction);
  absl::CivilSecond now = absl::ToCivilSecond(context.now, context.zone);
  absl::CivilSecond civil = absl::CivilSecond(absl::CivilDay(now)) + seconds;
  constexpr int64_t kDaySeconds = 86'400;
  if (civil - now > kDaySeconds / 2) civil -= kDaySeconds;
  absl::TimeZone::TimeInfo found = context.zone.At(civil);
  if (found.kind != absl::TimeZone::TimeInfo::UNIQUE)
    return Invalid("is ambiguous, because the clocks changed then; give a date and a UTC offset");
  if (civil > now)
    return Invalid(absl::StrCat("is in the future: the local time is ",
                                absl::FormatTime("%H:%M:%S %Z", context.now, context.zone),
                                "; for an earlier day, use the form 2026-03-01T14:30:00Z"));
  return found.pre + fraction;
}

absl::StatusOr<absl::Time> ParseTime(const std::string& text, const TimeContext& context) {
  if (text == "now") return context.now;
  if (auto age = ParseAge(text)) return context.now - *age;
  if (auto time = ParseDateAndTime(text, " %Ez")) return *time;
  if (auto time = ParseWithMinutes("", "", text))
    return FromTimeOfDay(*time - absl::UnixEpoch(), context);
  if (ParseDateAndTime(text, ""))
    return Invalid(absl::StrCat("has no time zone; append Z for UTC, or an offset such as ",
                                absl::FormatTime("%Ez", context.now, context.zone)));
  return Invalid(
      "is not a timestamp, a time such as 2026-03-01T14:30:00Z or 14:30, or a duration such as "
      "90s, 5m, 2h or 1d");
}

absl::StatusOr<TimeArgument> Parse(const std::string& text, const TimeContext& context) {
  if (auto number = ParseNumber(text)) return FromNumber(*number, context);
  absl::StatusOr<absl::Time> time = ParseTime(text, context);
  if (!time.ok()) return time.status();
  int64_t millis = absl::ToUnixMillis(*time);
  if (millis < 0 || static_cast<uint64_t>(millis) >= MillisOf(kTimestampMax))
    return Invalid("is out of range: timestamps cover the years 1970 to 4199");
  if (*time > context.now + kClockSkewMax)
    return Invalid(absl::StrCat("is in the future: the time is ",
                                absl::FormatTime(absl::RFC3339_sec, context.now, context.zone)));
  Timestamp next = TimestampFromMillis(static_cast<uint64_t>(millis) + 1);
  return TimeArgument{.timestamp = Timestamp(next.value() - 1),
                      .relative = ParseAge(text).has_value()};
}

}  // namespace

absl::StatusOr<TimeArgument> ParseTimeArgument(const std::string& option, const std::string& text,
                                               const TimeContext& context) {
  std::string trimmed = Trimmed(text);
  if (trimmed.empty()) return Invalid(option + " needs a timestamp, a time or a duration");
  absl::StatusOr<TimeArgument> parsed = Parse(trimmed, context);
  if (parsed.ok()) return parsed;
  return Invalid(absl::StrCat(option, " ", Escape(trimmed), " ", parsed.status().message()));
}

}  // namespace kvd::kvctl
