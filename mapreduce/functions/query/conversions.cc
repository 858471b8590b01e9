#include "mapreduce/functions/query/conversions.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/wide_decimal.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

// Debian 13's RE2 does not accept a std::string_view.
re2::StringPiece ToRe2(std::string_view text) { return {text.data(), text.size()}; }

// A call of `convert`, which maps a text that is not NULL and a context to a value.
template <class Convert>
sql::ExpressionPtr Conversion(const char* name, sql::Type result, sql::ExpressionPtr argument,
                              Convert convert) {
  auto owner = std::make_shared<std::pair<sql::Function, sql::ExpressionPtr>>();
  owner->first = {name, {sql::Type::kText}, result, [convert](sql::Call& call) {
                    return convert(call[0].bytes(), call.context);
                  }};
  owner->second = sql::MakeCall(&owner->first, {std::move(argument)});
  return {owner, owner->second.get()};
}

sql::Value TextOrNull(std::string_view text) {
  return text.empty() ? sql::Value() : sql::Value::Bytes(text);
}

sql::Value CellNumberText(std::string_view cell, NumberStyle style, const std::string& name,
                          sql::Context& context) {
  if (style == NumberStyle::kPlain) {
    std::string_view plain = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(cell)));
    if (ParseDecimal(plain).ok()) return sql::Value::Bytes(plain);
  }
  auto text = ReadNumber(cell, style);
  if (!text.ok()) return context.Fail(absl::StrCat(name, ": ", text.status().message()));
  return context.arena.Copy(*text);
}

// NULL if ParseNumber rejects the text.
sql::Value NumericOf(std::string_view text, sql::Context& context) {
  constexpr int kDecimalScale = 9;
  auto number = ParseNumber(text);
  if (!number.ok()) return {};
  if (number->wide == nullptr && number->narrow > INT64_MIN && number->narrow <= INT64_MAX)
    return sql::Value::Decimal(static_cast<int64_t>(number->narrow), kDecimalScale);
  // Without the zeros at either end, whose count SQL limits. AppendNumber rounds a wide number.
  std::string exact;
  if (number->wide == nullptr) {
    AppendDecimal(number->narrow, &exact);
  } else {
    DecimalDigits digits = *ParseDigits(text);
    exact = absl::StrCat(digits.negative ? "-0." : "0.", digits.digits, "e", digits.exponent);
  }
  return context.arena.Keep(sql::ParseValue(sql::Type::kNumeric, exact, context));
}

// An instant is its seconds since 1970 plus kSecondsBias, then its ticks, both big-endian.
constexpr int64_t kSecondsBias = int64_t{1} << 62;
constexpr size_t kSecondsBytes = 8;
constexpr size_t kTicksBytes = 4;
constexpr int64_t kTicksPerNanosecond = 4;  // the resolution of absl::Time

void PutBigEndian(int64_t number, size_t bytes, char* out) {
  for (; bytes > 0; number >>= 8) out[--bytes] = static_cast<char>(number);
}

int64_t BigEndianOf(std::string_view bytes) {
  int64_t number = 0;
  for (unsigned char byte : bytes) number = number << 8 | byte;
  return number;
}

sql::Value InstantOf(absl::Time time, sql::Arena& arena) {
  int64_t seconds = absl::ToUnixSeconds(time);
  absl::Duration fraction = time - absl::FromUnixSeconds(seconds);
  char* bytes = arena.Allocate(kSecondsBytes + kTicksBytes);
  PutBigEndian(seconds + kSecondsBias, kSecondsBytes, bytes);
  PutBigEndian(absl::ToInt64Nanoseconds(fraction * kTicksPerNanosecond), kTicksBytes,
               bytes + kSecondsBytes);
  return sql::Value::Bytes({bytes, kSecondsBytes + kTicksBytes});
}

absl::Time TimeOf(std::string_view instant) {
  absl::Time time =
      absl::FromUnixSeconds(BigEndianOf(instant.substr(0, kSecondsBytes)) - kSecondsBias);
  int64_t ticks = BigEndianOf(instant.substr(kSecondsBytes));
  return ticks == 0 ? time : time + absl::Nanoseconds(ticks) / kTicksPerNanosecond;
}

std::string DateError(const std::string& name, std::string_view cell, const absl::Status& why) {
  return absl::StrCat(name, ": ", QuotedCell(cell), " ", why.message());
}

// A column may hold years, or the ISO dates of an earlier query.
absl::StatusOr<absl::Time> ReadCompared(const DateFormat& dates, std::string_view cell) {
  auto time = dates.Read(cell);
  if (!time.ok() || dates.is_epoch()) time = dates.ReadOperand(cell);
  return time;
}

template <class Civil>
absl::Time StartOf(absl::Time time) {
  return absl::FromCivil(Civil(absl::ToCivilSecond(time, absl::UTCTimeZone())),
                         absl::UTCTimeZone());
}

absl::Time StartOfWeek(absl::Time time) {
  absl::CivilDay day = absl::ToCivilDay(time, absl::UTCTimeZone());
  return absl::FromCivil(absl::PrevWeekday(day + 1, absl::Weekday::monday), absl::UTCTimeZone());
}

constexpr Period kPeriods[] = {
    {"year", "%Y", StartOf<absl::CivilYear>, R"([12]\d{3}(-\d\d)?)"},
    {"month", "%Y-%m", StartOf<absl::CivilMonth>, R"([12]\d{3}-\d\d)"},
    {"week", "%G-W%V", StartOfWeek, R"([12]\d{3}-W\d\d)"},
    {"day", "%Y-%m-%d", StartOf<absl::CivilDay>},
    {"hour", "%Y-%m-%d %H:00", StartOf<absl::CivilHour>},
    {"minute", "%Y-%m-%d %H:%M", StartOf<absl::CivilMinute>},
    {"time", "%Y-%m-%d %H:%M:%E*S", [](absl::Time time) { return time; }}};

bool IsIsoDay(std::string_view text) {
  static const auto* iso_day = new RE2(R"(\d{4}-\d\d-\d\d)");
  return RE2::FullMatch(ToRe2(text), *iso_day);
}

template <class T>
sql::Value OrderOf(const T& a, const T& b) {
  return sql::Value::Integer(a < b ? -1 : b < a ? 1 : 0);
}

}  // namespace

sql::ExpressionPtr NumberText(sql::ExpressionPtr cell, NumberStyle style, const std::string& name) {
  return Conversion("number_text", sql::Type::kText, std::move(cell),
                    [style, name](std::string_view text, sql::Context& context) {
                      return CellNumberText(text, style, name, context);
                    });
}

sql::ExpressionPtr NumberValue(sql::ExpressionPtr cell, NumberStyle style,
                               const std::string& name) {
  auto convert = [style, name](std::string_view text, sql::Context& context) {
    if (style == NumberStyle::kPlain) {
      if (sql::Value number = NumericOf(text, context); !number.is_null()) return number;
    }
    sql::Value plain = CellNumberText(text, style, name, context);
    return plain.is_null() ? plain : NumericOf(plain.bytes(), context);
  };
  return Conversion("number_value", sql::Type::kNumeric, std::move(cell), convert);
}

sql::ExpressionPtr NumberConstant(const std::string& text) {
  sql::Context context;
  return sql::MakeConstant(sql::Type::kNumeric, NumericOf(text, context));
}

sql::ExpressionPtr ShortestNumber(sql::ExpressionPtr number) {
  auto convert = [](std::string_view text, sql::Context& context) {
    std::string shortest;
    AppendNumber(*ParseNumber(text), &shortest);
    // Rounding may have exceeded the limit.
    return context.arena.Keep(CellNumberText(shortest, NumberStyle::kPlain, "", context));
  };
  return Conversion("number", sql::Type::kText, std::move(number), convert);
}

sql::ExpressionPtr TrimmedCell(sql::ExpressionPtr cell) {
  return Conversion("trim", sql::Type::kText, std::move(cell),
                    [](std::string_view text, sql::Context&) {
                      return TextOrNull(FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text))));
                    });
}

sql::ExpressionPtr MatchesPattern(sql::ExpressionPtr cell, std::shared_ptr<const RE2> pattern) {
  return Conversion("matches", sql::Type::kBoolean, std::move(cell),
                    [pattern = std::move(pattern)](std::string_view text, sql::Context&) {
                      return sql::Value::Boolean(RE2::PartialMatch(ToRe2(text), *pattern));
                    });
}

sql::ExpressionPtr FirstCapture(sql::ExpressionPtr cell, std::shared_ptr<const RE2> pattern) {
  auto convert = [pattern = std::move(pattern)](std::string_view text, sql::Context&) {
    re2::StringPiece groups[2];
    int wanted = std::min(pattern->NumberOfCapturingGroups(), 1);
    if (!pattern->Match(ToRe2(text), 0, text.size(), RE2::UNANCHORED, groups, wanted + 1))
      return sql::Value();
    return TextOrNull({groups[wanted].data(), groups[wanted].size()});
  };
  return Conversion("match", sql::Type::kText, std::move(cell), convert);
}

sql::ExpressionPtr InstantConstant(absl::Time time) {
  sql::Arena arena;
  return sql::MakeConstant(sql::Type::kText, InstantOf(time, arena));
}

sql::ExpressionPtr ComparedInstant(sql::ExpressionPtr cell, const DateFormat& dates,
                                   const std::string& name) {
  auto convert = [dates, name](std::string_view text, sql::Context& context) {
    auto time = ReadCompared(dates, text);
    if (!time.ok()) return context.Fail(DateError(name, text, time.status()));
    return InstantOf(*time, context.arena);
  };
  return Conversion("compared_instant", sql::Type::kText, std::move(cell), convert);
}

const Period* FindPeriod(const std::string& name) {
  for (const Period& period : kPeriods) {
    if (name == period.name) return &period;
  }
  return nullptr;
}

sql::ExpressionPtr CellInstant(sql::ExpressionPtr cell, const DateFormat& dates, const char* parts,
                               const std::string& name) {
  auto pattern = parts == nullptr ? nullptr : std::make_shared<const RE2>(parts);
  auto convert = [dates, pattern, name](std::string_view text, sql::Context& context) {
    auto time = dates.Read(text);
    if (time.ok()) return InstantOf(*time, context.arena);
    if (pattern != nullptr && RE2::FullMatch(ToRe2(text), *pattern)) {
      if (auto start = DateFormat().ReadOperand(text); start.ok())
        return InstantOf(*start, context.arena);
    }
    return context.Fail(DateError(name, text, time.status()));
  };
  return Conversion("cell_instant", sql::Type::kText, std::move(cell), convert);
}

sql::ExpressionPtr PeriodStart(sql::ExpressionPtr instant, const Period* period) {
  return Conversion("period_start", sql::Type::kText, std::move(instant),
                    [period](std::string_view bytes, sql::Context& context) {
                      return InstantOf(period->start(TimeOf(bytes)), context.arena);
                    });
}

sql::ExpressionPtr PeriodText(sql::ExpressionPtr instant, const Period* period) {
  // A format shows only the fields that all instants of a period share.
  auto convert = [period](std::string_view bytes, sql::Context& context) {
    return context.arena.Copy(absl::FormatTime(period->format, TimeOf(bytes), absl::UTCTimeZone()));
  };
  return Conversion("period_text", sql::Type::kText, std::move(instant), convert);
}

sql::ExpressionPtr DateOrTextOrder(sql::ExpressionPtr cell, const DateLiteral& literal,
                                   const DateFormat& dates, const std::string& name) {
  // Relative to a year or a month, ISO dates have the right order as texts.
  bool as_texts = literal.is_period && dates.is_iso() && !absl::StrContains(literal.text, 'W');
  auto convert = [literal, dates, name, as_texts](std::string_view text, sql::Context& context) {
    auto text_order = [&] { return OrderOf<std::string_view>(text, literal.text); };
    // '2030' may also be a code: only cells that look like dates must be readable.
    auto is_text = [&] { return literal.is_period && !LooksLikeLocalDay(text); };
    if (as_texts && (!literal.orders || is_text())) return text_order();
    auto time = ReadCompared(dates, text);
    if (time.ok()) return OrderOf(*time, literal.time);
    // A log line that begins with an ISO day has the right order as a text, relative to a day.
    if (is_text() || !literal.orders || (IsIsoDay(literal.text) && IsIsoDay(text.substr(0, 10))))
      return text_order();
    return context.Fail(DateError(name, text, time.status()) + "; text(X) compares texts");
  };
  return Conversion("date_or_text_order", sql::Type::kBigint, std::move(cell), convert);
}

bool LooksLikeLocalDay(std::string_view text) {
  static const auto* local_day = new RE2(R"(^\d\d?[-/.]\d\d?[-/.]\d{4}\b)");
  return RE2::PartialMatch(ToRe2(text), *local_day);
}

}  // namespace kvd::mapreduce
