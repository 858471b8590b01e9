#include "mapreduce/functions/query/date_pattern.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/civil_time.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

// %S includes an optional fraction, unless the format has %f.
constexpr std::string_view kBasicDirectives = "YyCGmbdjUWVuwaHIpMSfzZs";

// Without the leading %.
constexpr std::pair<std::string_view, std::string_view> kDirectiveSynonyms[] = {
    {"F", "%Y-%m-%d"}, {"D", "%m/%d/%y"},    {"x", "%m/%d/%y"},
    {"T", "%H:%M:%S"}, {"X", "%H:%M:%S"},    {"c", "%a %b %d %H:%M:%S %Y"},
    {"R", "%H:%M"},    {"r", "%I:%M:%S %p"}, {"e", "%d"},
    {"k", "%H"},       {"l", "%I"},          {"P", "%p"},
    {"B", "%b"},       {"h", "%b"},          {"A", "%a"},
    {"n", " "},        {"t", " "},           {"%", "%%"},
    {":z", "%z"},      {"ET", "T"}};

struct NumericDirective {
  char name;
  size_t digits_min, digits_max;
  int least, most;
};
constexpr NumericDirective kNumericDirectives[] = {
    {'Y', 4, 4, 1000, 9999}, {'G', 4, 4, 1000, 9999}, {'y', 2, 2, 0, 99},  {'C', 2, 2, 10, 99},
    {'m', 1, 2, 1, 12},      {'d', 1, 2, 1, 31},      {'j', 1, 3, 1, 366}, {'U', 1, 2, 0, 53},
    {'W', 1, 2, 0, 53},      {'V', 1, 2, 1, 53},      {'u', 1, 1, 1, 7},   {'w', 1, 1, 0, 6},
    {'H', 1, 2, 0, 23},      {'I', 1, 2, 1, 12},      {'M', 1, 2, 0, 59},  {'S', 1, 2, 0, 60}};

constexpr const char* kMonthNames[] = {"January",   "February", "March",    "April",
                                       "May",       "June",     "July",     "August",
                                       "September", "October",  "November", "December"};
constexpr const char* kWeekdayNames[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                         "Friday", "Saturday", "Sunday"};
constexpr const char* kHalfDayNames[] = {"AM", "PM"};
constexpr const char* kUtcNames[] = {"UTC", "GMT", "UT", "Z"};

// Removes one directive, without its %, from `rest`. Returns its basic form; empty: it is unknown.
std::string TakeDirective(std::string_view* rest) {
  auto synonym = [rest]() -> std::string {
    for (auto [name, basic] : kDirectiveSynonyms) {
      if (!rest->starts_with(name)) continue;
      rest->remove_prefix(name.size());
      return std::string(basic);
    }
    return "";
  };
  if (std::string basic = synonym(); !basic.empty()) return basic;
  // Padding flags and precisions (%-d, %E*S, %E4Y) do not change the meaning.
  rest->remove_prefix(std::min(rest->find_first_not_of("-_^EO*0123456789"), rest->size()));
  if (std::string basic = synonym(); !basic.empty()) return basic;
  if (rest->empty()) return "";
  char name = rest->front();
  rest->remove_prefix(1);
  return kBasicDirectives.find(name) == std::string_view::npos ? "" : std::string{'%', name};
}

// Why the directives in `names` do not determine one time; null: they do.
const char* DirectiveConflict(std::string_view names, bool has_year) {
  auto has = [names](const char* any) { return names.find_first_of(any) != names.npos; };
  if (has("s")) return nullptr;
  if (has("YyG") && has_year) return "it has a year, so -p year must not be given";
  if (has("C") && !has("y")) return "%C needs %y";
  if (has("G") != has("V")) return "%G and %V (ISO year and week) need each other";
  if (has("d") && !has("mb")) return "%d needs a month: %m or %b (%M is the minute)";
  if (has("uwa") && !has("djUWV")) return "a weekday needs a day or a week";
  if (has("I") != has("p")) return "%I and %p (12-hour clock) need each other";
  if (has("H") && has("I")) return "it has both %H and %I";
  if (has("M") && !has("HI")) return "%M (the minute) needs an hour; %m is the month";
  if (has("S") && !has("M")) return "%S needs %M";
  if (has("f") && !has("S")) return "%f needs %S";
  if (has("mb") && has("HI") && !has("djUWV")) return "a month and an hour need a day";
  if (!has("YyG") && !has_year) return "it has no year: add %Y, or give one with -p year=2030";
  return nullptr;
}

// From 0 for Monday.
int WeekdayOf(absl::CivilDay day) { return static_cast<int>(absl::GetWeekday(day)); }

// The values of the directives in one text.
class DateFields {
 public:
  explicit DateFields(std::string_view text) : rest_(ToAbsl(text)) {}

  bool Match(std::string_view pattern) {
    for (size_t at = 0; at < pattern.size(); ++at) {
      char c = pattern[at];
      bool directive = c == '%' && pattern[++at] != '%';
      if (directive || absl::ascii_isspace(c)) rest_ = absl::StripLeadingAsciiWhitespace(rest_);
      if (directive) {
        if (!Take(pattern[at])) return false;
        bool plain_second = pattern[at] == 'S' && !pattern.substr(at + 1).starts_with('.') &&
                            pattern.find("%f") == pattern.npos;
        if (plain_second && absl::ConsumePrefix(&rest_, ".") && !TakeFraction()) return false;
      } else if (!absl::ascii_isspace(c) && !absl::ConsumePrefix(&rest_, {&c, 1})) {
        return false;
      }
    }
    return absl::StripLeadingAsciiWhitespace(rest_).empty();
  }

  absl::StatusOr<absl::Time> Time(int year) {
    if (!zone_.empty() && !Field('z')) {
      return absl::InvalidArgumentError(absl::StrCat(
          "has the zone name ", zone_,
          ", which is ambiguous: %Z reads UTC and GMT, %z reads an offset such as +01:00"));
    }
    if (Field('y')) year = Field('C').value_or(*Field('y') < 69 ? 20 : 19) * 100 + *Field('y');
    year = Field('Y').value_or(year);
    absl::CivilDay day = Day(year);
    if (!Agrees(day, year)) {
      return absl::InvalidArgumentError(
          "is not a valid date: the day does not exist, or its weekday, week or month differs");
    }
    int hour = Field('I') ? *Field('I') % 12 + 12 * *Field('p') : Field('H').value_or(0);
    absl::CivilSecond civil(day.year(), day.month(), day.day(), hour, Field('M').value_or(0),
                            Field('S').value_or(0));
    return absl::FromCivil(civil, absl::UTCTimeZone()) + fraction_ -
           absl::Seconds(Field('z').value_or(0));
  }

 private:
  std::optional<int>& Field(char name) { return fields_[kBasicDirectives.find(name)]; }

  std::optional<int> TakeNumber(size_t digits_min, size_t digits_max) {
    size_t digits = 0;
    int value = 0;
    for (; digits < std::min(digits_max, rest_.size()) && absl::ascii_isdigit(rest_[digits]);
         ++digits)
      value = value * 10 + (rest_[digits] - '0');
    if (digits < digits_min) return std::nullopt;
    rest_.remove_prefix(digits);
    return value;
  }

  // The index of a name that is written in full or with three letters.
  std::optional<int> TakeName(std::span<const char* const> names) {
    for (size_t i = 0; i < names.size(); ++i) {
      absl::string_view full = names[i];
      for (absl::string_view name : {full, full.substr(0, 3)}) {
        if (!absl::StartsWithIgnoreCase(rest_, name)) continue;
        rest_.remove_prefix(name.size());
        return static_cast<int>(i);
      }
    }
    return std::nullopt;
  }

  bool TakeFraction() {
    size_t before = rest_.size();
    for (absl::Duration unit = absl::Seconds(1); auto digit = TakeNumber(1, 1);)
      fraction_ += (unit /= 10) * *digit;
    return rest_.size() < before;
  }

  // In seconds east of UTC.
  std::optional<int> TakeOffset() {
    if (absl::ConsumePrefix(&rest_, "Z") || absl::ConsumePrefix(&rest_, "z")) return 0;
    bool west = absl::ConsumePrefix(&rest_, "-");
    if (!west && !absl::ConsumePrefix(&rest_, "+")) return std::nullopt;
    std::optional<int> hours = TakeNumber(2, 2);
    if (!hours || *hours > 23) return std::nullopt;
    int seconds = *hours * 3600;
    for (int unit : {60, 1}) {
      bool colon = absl::ConsumePrefix(&rest_, ":");
      std::optional<int> part = TakeNumber(2, 2);
      if (part ? *part > 59 : colon) return std::nullopt;
      seconds += part.value_or(0) * unit;
    }
    return west ? -seconds : seconds;
  }

  bool TakeZoneName() {
    absl::string_view name = rest_.substr(
        0, std::find_if_not(rest_.begin(), rest_.end(), absl::ascii_isalpha) - rest_.begin());
    rest_.remove_prefix(name.size());
    auto is_name = [name](const char* utc) { return absl::EqualsIgnoreCase(name, utc); };
    if (std::none_of(std::begin(kUtcNames), std::end(kUtcNames), is_name)) zone_ = name;
    return !name.empty();
  }

  bool Take(char name) {
    std::optional<int>& field = Field(name);
    switch (name) {
      case 'f': return TakeFraction();
      case 'Z': return TakeZoneName();
      case 'z': return (field = TakeOffset()).has_value();
      case 'b': return (field = TakeName(kMonthNames)).has_value();
      case 'a': return (field = TakeName(kWeekdayNames)).has_value();
      case 'p': return (field = TakeName(kHalfDayNames)).has_value();
      default: break;
    }
    for (const NumericDirective& directive : kNumericDirectives) {
      if (directive.name != name) continue;
      field = TakeNumber(directive.digits_min, directive.digits_max);
      return field && *field >= directive.least && *field <= directive.most;
    }
    return false;
  }

  // A month or a week without a day stands for its first day.
  absl::CivilDay Day(int year) {
    if (Field('G') && year == 0) year = *Field('G');
    absl::CivilDay first(year, 1, 1);
    if (Field('j')) return first + (*Field('j') - 1);
    if (Field('d') || !(Field('V') || Field('U') || Field('W'))) {
      int month = Field('m').value_or(Field('b').value_or(0) + 1);
      return absl::CivilDay(year, month, Field('d').value_or(1));
    }
    std::optional<int> weekday = Field('a');
    if (Field('u')) weekday = *Field('u') - 1;
    if (Field('w')) weekday = (*Field('w') + 6) % 7;
    if (Field('V')) {
      absl::CivilDay fourth(*Field('G'), 1, 4);
      return fourth + ((*Field('V') - 1) * 7 - WeekdayOf(fourth) + weekday.value_or(0));
    }
    int start = Field('W') ? 0 : 6;  // the weekday on which a week begins
    int week = Field('W') ? *Field('W') : *Field('U');
    absl::CivilDay day = first + ((start - WeekdayOf(first) + 7) % 7 + (week - 1) * 7);
    return weekday ? day + (*weekday - start + 7) % 7 : std::max(day, first);
  }

  // Whether each field is that of `day`. This refuses 30 February and a wrong weekday.
  bool Agrees(absl::CivilDay day, int year) {
    int weekday = WeekdayOf(day), of_year = absl::GetYearDay(day);
    absl::CivilDay thursday = day + (3 - weekday);
    const std::pair<char, int64_t> actual[] = {{'y', day.year() % 100},
                                               {'m', day.month()},
                                               {'b', day.month() - 1},
                                               {'d', day.day()},
                                               {'j', of_year},
                                               {'a', weekday},
                                               {'u', weekday + 1},
                                               {'w', (weekday + 1) % 7},
                                               {'W', (of_year + 6 - weekday) / 7},
                                               {'U', (of_year + 6 - (weekday + 1) % 7) / 7},
                                               {'G', thursday.year()},
                                               {'V', (absl::GetYearDay(thursday) + 6) / 7}};
    for (auto [name, value] : actual) {
      if (Field(name) && *Field(name) != value) return false;
    }
    return year == 0 || year == day.year();
  }

  absl::string_view rest_;
  std::array<std::optional<int>, kBasicDirectives.size()> fields_;
  absl::Duration fraction_;
  absl::string_view zone_;  // a name other than UTC
};

}  // namespace

absl::StatusOr<std::string> CompileDatePattern(std::string_view format, bool has_year) {
  std::string pattern, names;
  while (!format.empty()) {
    std::string_view from = format;
    format.remove_prefix(1);
    std::string basic = from[0] == '%' ? TakeDirective(&format) : std::string(1, from[0]);
    if (basic.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the directive ", Printable(from.substr(0, from.size() - format.size())),
          " is not supported; use strptime's directives, %f, or epoch-ms, epoch-us or epoch-ns"));
    }
    pattern += basic;
    for (size_t at = 0; at + 1 < basic.size(); ++at) {
      if (basic[at] != '%' || basic[++at] == '%') continue;
      if (absl::StrContains(names, basic[at])) {
        return absl::InvalidArgumentError(absl::StrCat("it has %", basic.substr(at, 1),
                                                       " twice (%m is the month, %M the minute)"));
      }
      names += basic[at];
    }
  }
  if (absl::StrContains(names, 's') && (names.size() > 1 || has_year))
    return absl::InvalidArgumentError("%s is a complete time, with an optional fraction");
  if (const char* conflict = DirectiveConflict(names, has_year))
    return absl::InvalidArgumentError(conflict);
  return pattern;
}

absl::StatusOr<absl::Time> MatchDatePattern(std::string_view pattern, std::string_view text,
                                            int year) {
  DateFields fields(text);
  if (!fields.Match(pattern)) return absl::InvalidArgumentError("");
  return fields.Time(year);
}

}  // namespace kvd::mapreduce
