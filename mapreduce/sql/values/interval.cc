#include "mapreduce/sql/values/interval.h"

#include <charconv>
#include <cmath>
#include <iterator>

#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/numeric_digits.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

struct UnitDefinition {
  std::string_view names;  // each between two spaces
  Interval length;
};

// In the order of TimeUnit.
constexpr UnitDefinition kUnitDefinitions[] = {
    {" microsecond microseconds us usec usecs usecond useconds ", {0, 0, 1}},
    {" millisecond milliseconds ms msec msecs msecond mseconds ", {0, 0, 1000}},
    {" second seconds s sec secs ", {0, 0, kMicrosPerSecond}},
    {" minute minutes m min mins ", {0, 0, kMicrosPerMinute}},
    {" hour hours h hr hrs ", {0, 0, kMicrosPerHour}},
    {" day days d ", {0, 1, 0}},
    {" week weeks w ", {0, 7, 0}},
    {" month months mon mons ", {1, 0, 0}},
    {" quarter qtr ", {3, 0, 0}},
    {" year years y yr yrs ", {12, 0, 0}},
    {" decade decades dec decs ", {120, 0, 0}},
    {" century centuries c cent ", {1200, 0, 0}},
    {" millennium millennia mil mils ", {12000, 0, 0}}};

// Ties round toward zero, as in PostgreSQL's interval input.
int64_t RoundMicros(double micros) {
  return std::llrint(std::copysign(std::ceil(std::abs(micros) - 0.5), micros));
}

// The length of `whole` + `fraction` units. A fraction moves to the smaller fields, except that
// years are rounded to months.
Interval Quantity(TimeUnit unit, int64_t whole, double fraction) {
  Interval length = UnitLength(unit);
  // Any count beyond this bound is out of range for months and days, but cannot overflow here.
  int64_t bounded = std::min<int64_t>(whole, int64_t{1} << 40);
  Interval sum{length.months * bounded, length.days * bounded, length.micros * whole};
  if (unit > TimeUnit::kMonth) {
    int64_t years = length.months / 12;
    sum.months += std::llrint(fraction * static_cast<double>(years) * 12);
  } else if (unit >= TimeUnit::kDay) {
    double days = fraction * static_cast<double>(length.months * 30 + length.days);
    sum.days += static_cast<int64_t>(days);
    sum.micros += RoundMicros((days - std::trunc(days)) * kMicrosPerDay);
  } else {
    sum.micros += RoundMicros(fraction * static_cast<double>(length.micros));
  }
  return sum;
}

class IntervalReader {
 public:
  explicit IntervalReader(std::string_view text) : in_{TrimSpaces(text)} {}

  // Nothing if the syntax is invalid.
  std::optional<Interval> Read() {
    in_.Take('@');
    Interval sum;
    do {
      in_.SkipSpaces();
      bool negative = in_.TakeMinus();
      in_.SkipSpaces();
      std::optional<Interval> term = ReadTerm();
      if (!term) return std::nullopt;
      sum = sum + (negative ? -*term : *term);
      in_.Take(',');
      joined_ = !in_.SkipSpaces();
      if (in_.rest.size() == 3 && AsciiLowered(in_.rest) == "ago") return -sum;
    } while (!in_.done());
    return sum;
  }

 private:
  // Each unit may occur once.
  bool Claim(TimeUnit first, TimeUnit last) {
    unsigned units = (2U << static_cast<unsigned>(last)) - (1U << static_cast<unsigned>(first));
    bool unused = (claimed_ & units) == 0;
    claimed_ |= units;
    return unused;
  }

  std::optional<Interval> ReadTerm() {
    std::string_view digits = in_.TakeDigits();
    int64_t whole = 0;
    auto error = std::from_chars(digits.data(), digits.data() + digits.size(), whole).ec;
    if (error == std::errc::result_out_of_range) return std::nullopt;
    if (!digits.empty() && in_.Take(':')) return ReadClock(whole);
    double fraction = 0;
    if (const char* point = in_.rest.data(); in_.Take('.')) {
      if (in_.TakeDigits().empty() && digits.empty()) return std::nullopt;
      std::from_chars(point, in_.rest.data(), fraction);
    } else if (digits.empty()) {
      return std::nullopt;
    }
    std::optional<TimeUnit> unit = ReadUnit();
    if (!unit || unit == TimeUnit::kQuarter) return std::nullopt;
    bool has_micros = unit == TimeUnit::kSecond && fraction != 0;
    if (!Claim(has_micros ? TimeUnit::kMicrosecond : *unit, *unit)) return std::nullopt;
    return Quantity(*unit, whole, fraction);
  }

  // A number without a unit counts seconds at the end of the text, and days before a clock.
  std::optional<TimeUnit> ReadUnit() {
    bool separated = in_.SkipSpaces();
    if (in_.done() && !joined_) return TimeUnit::kSecond;
    if (IsAsciiLetter(in_.peek())) return FindTimeUnit(in_.TakeWhile(IsAsciiLetter));
    Scanner ahead = in_;
    ahead.TakeMinus();
    if (separated && !ahead.TakeDigits().empty() && ahead.Take(':')) return TimeUnit::kDay;
    return std::nullopt;
  }

  // H:M, H:M:S[.F] or M:S.F, after the first colon.
  std::optional<Interval> ReadClock(int64_t first) {
    std::string_view second = in_.TakeDigits();
    int64_t fields[] = {first, DigitsValue(second), 0};
    if (in_.Take(':')) {
      second = second.empty() ? second : in_.TakeDigits();
      fields[2] = DigitsValue(second);
    } else if (in_.peek() == '.') {
      std::rotate(fields, fields + 2, fields + 3);
    }
    int64_t fraction = in_.Take('.') ? FractionMicros(in_.TakeDigits()) : 0;
    if (second.empty() || fields[1] > 59 || fields[2] > 60) return std::nullopt;
    if (!Claim(TimeUnit::kMicrosecond, TimeUnit::kHour)) return std::nullopt;
    __int128 seconds = (__int128{fields[0]} * 60 + fields[1]) * 60 + fields[2];
    return Interval{0, 0, seconds * kMicrosPerSecond + fraction};
  }

  Scanner in_;
  bool joined_ = false;   // no space precedes the term, as in 1h30m
  unsigned claimed_ = 0;  // a bit for each TimeUnit
};

}  // namespace

Value MakeInterval(const Interval& interval, Context& context) {
  Value value = Value::Integer(static_cast<int64_t>(interval.micros));
  value.size = static_cast<int32_t>(interval.days);
  value.scale = static_cast<int16_t>(interval.months);
  if (value.scale != interval.months) {
    return context.Fail("interval out of range: it has " + std::to_string(interval.months) +
                        " months, and the limit is " + std::to_string(INT16_MAX));
  }
  if (value.size == interval.days && value.integer == interval.micros) return value;
  return context.Fail("interval out of range");
}

std::optional<TimeUnit> FindTimeUnit(std::string_view name) {
  if (name.find(' ') != std::string_view::npos) return std::nullopt;
  std::string word = " " + AsciiLowered(name) + " ";
  for (size_t i = 0; i < std::size(kUnitDefinitions); ++i) {
    if (kUnitDefinitions[i].names.find(word) != std::string_view::npos) {
      return static_cast<TimeUnit>(i);
    }
  }
  return std::nullopt;
}

Interval UnitLength(TimeUnit unit) { return kUnitDefinitions[static_cast<size_t>(unit)].length; }

Value ParseInterval(std::string_view text, Context& context) {
  std::optional<Interval> interval = IntervalReader(text).Read();
  return interval ? MakeInterval(*interval, context) : FailSyntax("interval", text, context);
}

void AppendInterval(const Value& value, std::string* out) {
  int64_t previous = 0;  // the last field written
  auto append_sign = [&](int64_t number) {
    if (previous != 0) out->push_back(' ');
    if (number < 0 || previous < 0) out->push_back(number < 0 ? '-' : '+');
    previous = number;
  };
  auto append_field = [&](int64_t number, std::string_view unit) {
    if (number == 0) return;
    append_sign(number);
    AppendPadded(AbsoluteValue(number), 1, out);
    out->append(unit);
    if (number != 1) out->push_back('s');
  };
  append_field(value.scale / 12, " year");
  append_field(value.scale % 12, " mon");
  append_field(value.size, " day");
  if (value.integer == 0 && previous != 0) return;
  append_sign(value.integer);
  AppendClock(AbsoluteValue(value.integer), out);
}

}  // namespace kvd::sql
