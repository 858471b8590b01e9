#include "mapreduce/functions/query/date_conversions.h"

#include <re2/re2.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "mapreduce/functions/query/cells.h"
#include "mapreduce/functions/query/conversion.h"
#include "mapreduce/sql/values/numeric.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {
namespace {

// Debian 13's RE2 does not accept a std::string_view.
re2::StringPiece ToRe2(std::string_view text) { return {text.data(), text.size()}; }

sql::ExpressionPtr CatalogCall(std::string_view name, sql::Expressions arguments) {
  auto overloads = sql::FindFunctions(name);
  auto found = std::ranges::find_if(overloads, [&arguments](const sql::Function& function) {
    return std::ranges::equal(function.arguments, arguments, {}, {}, &sql::Expression::type);
  });
  KVD_CHECK(found != overloads.end());
  return sql::MakeCall(&*found, std::move(arguments));
}

sql::ExpressionPtr TextConstant(std::string_view text) {
  return sql::MakeConstant(sql::Type::kText, sql::Value::Bytes(text));
}

sql::Value InstantOf(absl::Time time, sql::Context& context) {
  // The resolution of absl::Time is 0.00025 microseconds.
  constexpr int kScale = 5;
  constexpr int64_t kUnitsPerNanosecond = 100;
  const int64_t micros = absl::ToUnixMicros(time);
  const absl::Duration rest = time - absl::FromUnixMicros(micros);
  if (rest == absl::ZeroDuration()) return sql::Value::Integer(micros);
  return sql::AddNumeric(
      sql::Value::Integer(micros),
      sql::Value::Decimal(absl::ToInt64Nanoseconds(rest * kUnitsPerNanosecond), kScale), context);
}

sql::ExpressionPtr TimestampOf(sql::ExpressionPtr instant) {
  return OwnedCall("timestamp", sql::Type::kTimestamp, {std::move(instant)}, [](sql::Call& call) {
    if (sql::NumericScale(call[0]) == 0) return call[0];
    return sql::RoundNumeric(call[0], 0, sql::Rounding::kDown, call.context);
  });
}

// The decimal point and the digits of the instant's seconds; empty for whole seconds.
sql::ExpressionPtr SecondFraction(sql::ExpressionPtr instant) {
  return OwnedCall("fraction", sql::Type::kText, {std::move(instant)}, [](sql::Call& call) {
    sql::Context& context = call.context;
    sql::Value seconds = sql::MultiplyNumeric(call[0], sql::Value::Decimal(1, 6), context);
    sql::Value whole = sql::RoundNumeric(seconds, 0, sql::Rounding::kDown, context);
    std::string text;
    AppendNumber(sql::SubtractNumeric(seconds, whole, context), &text);
    return context.arena.Copy(std::string_view(text).substr(1));
  });
}

std::string DateError(const std::string& name, std::string_view cell, const absl::Status& why) {
  return absl::StrCat(name, ": ", Readable(cell), " ", why.message());
}

// A column may hold years, or the ISO dates of an earlier query.
absl::StatusOr<absl::Time> ReadCompared(const DateFormat& dates, std::string_view cell) {
  auto time = dates.Read(cell);
  if (!time.ok() || dates.is_epoch()) time = dates.ReadOperand(cell);
  return time;
}

constexpr Period kPeriods[] = {{"year", "year", "YYYY", R"([12]\d{3}(-\d\d)?)"},
                               {"month", "month", "YYYY-MM", R"([12]\d{3}-\d\d)"},
                               {"week", "week", R"(IYYY-"W"IW)", R"([12]\d{3}-W\d\d)"},
                               {"day", "day", "YYYY-MM-DD"},
                               {"hour", "hour", "YYYY-MM-DD HH24:00"},
                               {"minute", "minute", "YYYY-MM-DD HH24:MI"},
                               {"time", nullptr, "YYYY-MM-DD HH24:MI:SS"}};

bool IsIsoDay(std::string_view text) {
  static const auto* iso_day = new RE2(R"(\d{4}-\d\d-\d\d)");
  return RE2::FullMatch(ToRe2(text), *iso_day);
}

template <class T>
sql::Value OrderOf(const T& a, const T& b) {
  return sql::Value::Integer(a < b ? -1 : b < a ? 1 : 0);
}

}  // namespace

sql::ExpressionPtr InstantConstant(absl::Time time) {
  sql::Context context;
  return sql::MakeConstant(sql::Type::kNumeric, InstantOf(time, context));
}

sql::ExpressionPtr ComparedInstant(sql::ExpressionPtr cell, const DateFormat& dates,
                                   const std::string& name) {
  auto convert = [dates, name](std::string_view text, sql::Context& context) {
    auto time = ReadCompared(dates, text);
    if (!time.ok()) return context.Fail(DateError(name, text, time.status()));
    return InstantOf(*time, context);
  };
  return Conversion("compared_instant", sql::Type::kNumeric, std::move(cell), convert);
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
    if (time.ok()) return InstantOf(*time, context);
    if (pattern != nullptr && RE2::FullMatch(ToRe2(text), *pattern)) {
      if (auto start = DateFormat().ReadOperand(text); start.ok())
        return InstantOf(*start, context);
    }
    return context.Fail(DateError(name, text, time.status()));
  };
  return Conversion("cell_instant", sql::Type::kNumeric, std::move(cell), convert);
}

sql::ExpressionPtr PeriodStart(sql::ExpressionPtr instant, const Period* period) {
  if (period->unit == nullptr) return instant;
  sql::ExpressionPtr start =
      CatalogCall("date_trunc", {TextConstant(period->unit), TimestampOf(std::move(instant))});
  return OwnedCall("instant", sql::Type::kNumeric, {start},
                   [](sql::Call& call) { return call[0]; });
}

// A format shows only the fields that all instants of a period share.
sql::ExpressionPtr PeriodText(sql::ExpressionPtr instant, const Period* period) {
  sql::ExpressionPtr text =
      CatalogCall("to_char", {TimestampOf(instant), TextConstant(period->format)});
  if (period->unit != nullptr) return text;
  return CatalogCall("||", {text, SecondFraction(std::move(instant))});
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
