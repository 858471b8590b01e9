#include "mapreduce/functions/query/dates.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "mapreduce/functions/query/date_pattern.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

constexpr std::pair<const char*, int64_t> kEpochUnits[] = {
    {"epoch-ms", 1'000}, {"epoch-us", 1'000'000}, {"epoch-ns", 1'000'000'000}};

// For absl::ParseTime, the most frequent first.
constexpr const char* kIsoFormats[] = {"%Y-%m-%d",
                                       "%Y-%m-%dT%H:%M:%E*S%Ez",
                                       "%Y-%m-%d %H:%M:%E*S",
                                       "%Y-%m-%dT%H:%M:%E*S",
                                       "%Y-%m-%d %H:%M:%E*S %Ez",
                                       "%Y-%m-%d %H:%M",
                                       "%Y-%m-%dT%H:%M",
                                       "%Y-%m-%dT%H:%M%Ez",
                                       "%Y-%m-%d %H:%M %Ez"};
// For MatchDatePattern.
constexpr const char* kIsoPeriods[] = {"%Y", "%Y-%m", "%G-W%V", "%Y-%m-%dT%H", "%Y-%m-%d %H"};

int64_t YearOf(absl::Time time) { return absl::ToCivilYear(time, absl::UTCTimeZone()).year(); }

// Results of the date functions sort as text only with years of four digits.
bool HasValidYear(absl::Time time) { return YearOf(time) >= 1000 && YearOf(time) <= 9999; }

// Reads a valid day of exactly the form 2030-01-31, several times faster than absl::ParseTime.
std::optional<absl::Time> ReadPlainDay(std::string_view text) {
  if (text.size() != 10 || text[4] != '-' || text[7] != '-') return std::nullopt;
  int digits = 0;
  for (size_t at : {0, 1, 2, 3, 5, 6, 8, 9}) {
    if (!absl::ascii_isdigit(text[at])) return std::nullopt;
    digits = digits * 10 + (text[at] - '0');
  }
  int year = digits / 10'000, month = digits / 100 % 100, day = digits % 100;
  absl::CivilDay civil(year, month, day);
  if (year < 1000 || civil.month() != month || civil.day() != day) return std::nullopt;
  return absl::UnixEpoch() + absl::Hours(24 * (civil - absl::CivilDay(1970, 1, 1)));
}

std::optional<absl::Time> ReadIso(std::string_view text) {
  if (auto day = ReadPlainDay(text)) return day;
  for (const char* format : kIsoFormats) {
    absl::Time time;
    if (absl::ParseTime(format, ToAbsl(text), &time, nullptr) && HasValidYear(time)) return time;
  }
  return std::nullopt;
}

std::optional<absl::Time> ReadIsoPeriod(std::string_view text) {
  if (auto time = ReadIso(text)) return time;
  for (const char* pattern : kIsoPeriods) {
    if (auto time = MatchDatePattern(pattern, text, 0); time.ok()) return *time;
  }
  return std::nullopt;
}

std::string DayText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d", time, absl::UTCTimeZone());
}

}  // namespace

absl::StatusOr<DateFormat> DateFormat::Parse(const std::string& text, int year) {
  DateFormat format;
  format.text_ = text;
  format.year_ = year;
  std::string directives = text;
  for (auto [name, units] : kEpochUnits) {
    if (text != name) continue;
    directives = "%s";
    format.units_per_second_ = units;
  }
  if (text.empty()) {
    if (year == 0) return format;
    return absl::InvalidArgumentError("ISO 8601 has a year, so -p year must not be given");
  }
  if (directives.find('%') == directives.npos) {
    return absl::InvalidArgumentError(
        "it must be a format such as %d/%m/%Y, or epoch-ms, epoch-us or epoch-ns");
  }
  auto pattern = CompileDatePattern(directives, year != 0);
  if (!pattern.ok()) return pattern.status();
  format.pattern_ = *std::move(pattern);
  if (!format.is_epoch() && format.pattern_.find("%s") != std::string::npos)
    format.units_per_second_ = 1;
  return format;
}

absl::Status DateFormat::Mismatch() const {
  return absl::InvalidArgumentError(absl::StrCat(
      "is not a date of the form ", is_iso() ? "2030-01-31 or 2030-01-31T12:00:00Z" : ToAbsl(text_),
      is_iso() ? "; -p dates sets another format, such as %d/%m/%Y"
               : "; -p dates sets another format (default: ISO 8601)"));
}

absl::StatusOr<absl::Time> DateFormat::ReadEpoch(std::string_view cell) const {
  absl::string_view text = absl::StripAsciiWhitespace(ToAbsl(cell)), pattern = pattern_;
  size_t at = pattern.find("%s");
  if (!absl::ConsumePrefix(&text, pattern.substr(0, at)) ||
      !absl::ConsumeSuffix(&text, pattern.substr(at + 2)))
    return Mismatch();
  size_t point = std::min(text.find('.'), text.size());
  int64_t units = 0;
  if (!absl::SimpleAtoi(text.substr(0, point), &units)) return Mismatch();
  absl::Duration unit = absl::Seconds(1) / units_per_second_, since = unit * units;
  for (char digit : absl::ClippedSubstr(text, point + 1)) {
    if (!absl::ascii_isdigit(digit)) return Mismatch();
    since += (unit /= 10) * (text[0] == '-' ? '0' - digit : digit - '0');
  }
  absl::Time time = absl::UnixEpoch() + since;
  // A present-day time in the wrong unit lies thousands of years ahead, or in the first weeks of
  // 1970. Whole days of those weeks (dates of birth) and 9999-12-31 ("never") are real values.
  bool too_late = YearOf(time) > 2999 && DayText(time) != "9999-12-31";
  bool too_early = units_per_second_ > 1 && since > absl::ZeroDuration() &&
                   since < absl::Seconds(4'000'000) &&
                   since % absl::Hours(24) != absl::ZeroDuration();
  if (HasValidYear(time) && !too_late && !too_early) return time;
  return absl::InvalidArgumentError(
      absl::StrCat("would be ", DayText(time), " with -p dates=", text_,
                   "; the units are %s (seconds), epoch-ms, epoch-us and epoch-ns"));
}

absl::StatusOr<absl::Time> DateFormat::Read(std::string_view cell) const {
  if (is_epoch()) return ReadEpoch(cell);
  if (is_iso()) {
    if (auto time = ReadIso(cell)) return *time;
    return Mismatch();
  }
  auto time = MatchDatePattern(pattern_, cell, year_);
  if (time.ok() ? HasValidYear(*time) : !time.status().message().empty()) return time;
  return Mismatch();
}

absl::StatusOr<absl::Time> DateFormat::ReadOperand(std::string_view text) const {
  std::optional<absl::Time> iso = ReadIsoPeriod(text);
  // 2030 is a year, not a number of seconds.
  if (iso && (is_iso() || is_epoch())) return *iso;
  auto own = Read(text);
  if (!iso) return own;
  if (!own.ok() || *own == *iso) return *iso;
  return absl::InvalidArgumentError(absl::StrCat(
      "is ambiguous: it is ", DayText(*own), " with -p dates=", text_, " and ", DayText(*iso),
      " in ISO 8601; write it as ", DayText(*own), "T00:00Z or ", DayText(*iso), "T00:00Z"));
}

}  // namespace kvd::mapreduce
