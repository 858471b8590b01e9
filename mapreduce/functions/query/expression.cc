#include "mapreduce/functions/query/expression.h"

#include <re2/re2.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/wide_decimal.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "proto/util/bytes.h"

namespace kvd::mapreduce {
namespace {

using Type = Expression::Type;

std::string TruthText(bool truth) { return truth ? "true" : "false"; }

// `change` of a value that is not null. `name` goes into its errors.
Expression Changed(Type type, Expression of, const std::string& name,
                   std::function<absl::StatusOr<std::string>(const std::string&)> change) {
  return {type, [of = std::move(of), name, change = std::move(change)](RowInHand* row) {
            std::string value = of.value(row);
            if (value.empty()) return value;
            auto changed = change(value);
            if (changed.ok()) return *std::move(changed);
            row->status.Update(
                absl::InvalidArgumentError(absl::StrCat(name, ": ", changed.status().message())));
            return std::string();
          }};
}

bool HasOrder(const std::string& signs) {
  return absl::StrContains(signs, '<') != absl::StrContains(signs, '>');
}

// `signs`: of the orders in which the comparison holds.
template <class Value>
std::string Holds(const std::string& signs, const Value& a, const Value& b) {
  return TruthText(absl::StrContains(signs, a < b ? '<' : b < a ? '>' : '='));
}

absl::Status DateError(const std::string& name, std::string_view cell, const absl::Status& why) {
  return absl::InvalidArgumentError(absl::StrCat(name, ": ", QuotedCell(cell), " ", why.message()));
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

struct Truncation {
  const char* name;
  const char* format;  // its results sort as the times do
  absl::Time (*start)(absl::Time);
  const char* periods = nullptr;  // RE2: the years, months or weeks that lie within one such unit
};
constexpr Truncation kTruncations[] = {
    {"year", "%Y", StartOf<absl::CivilYear>, R"([12]\d{3}(-\d\d)?)"},
    {"month", "%Y-%m", StartOf<absl::CivilMonth>, R"([12]\d{3}-\d\d)"},
    {"week", "%G-W%V", StartOfWeek, R"([12]\d{3}-W\d\d)"},
    {"day", "%Y-%m-%d", StartOf<absl::CivilDay>},
    {"hour", "%Y-%m-%d %H:00", StartOf<absl::CivilHour>},
    {"minute", "%Y-%m-%d %H:%M", StartOf<absl::CivilMinute>},
    {"time", "%Y-%m-%d %H:%M:%E*S", [](absl::Time time) { return time; }}};

const Truncation* FindTruncation(const std::string& name) {
  for (const Truncation& unit : kTruncations) {
    if (name == unit.name) return &unit;
  }
  return nullptr;
}

// Extends `exact` to cells that hold a period, such as the stored result of month(X).
TimeOfRow WithPeriods(TimeOfRow exact, const Expression& cells, const char* periods,
                      const DateFormat& dates) {
  return [exact = std::move(exact), cells, dates,
          pattern = std::make_shared<RE2>(periods)](RowInHand* row) -> std::optional<absl::Time> {
    constexpr size_t kPeriodBytesMax = 8;
    std::string cell = cells.value(row);
    if (cell.size() <= kPeriodBytesMax && RE2::FullMatch(cell, *pattern) &&
        !dates.Read(cell).ok()) {
      if (auto time = DateFormat().ReadOperand(cell); time.ok()) return *time;
    }
    return exact(row);
  };
}

}  // namespace

Expression Compiler::Wrong(const std::string& why) {
  status_.Update(absl::InvalidArgumentError(why));
  return {};
}

Expression Compiler::Any(const Syntax& syntax) {
  if (syntax.kind == Syntax::Kind::kCall) return Call(syntax);
  if (syntax.kind == Syntax::Kind::kColumn) {
    std::string name = syntax.arguments.empty() ? syntax.text : kPositionMark + syntax.text;
    size_t at = std::find(columns_.begin(), columns_.end(), name) - columns_.begin();
    if (at == columns_.size()) columns_.push_back(name);
    return {Type::kCell, [at](RowInHand* row) { return std::string(row->fields[at]); }};
  }
  bool number = syntax.kind == Syntax::Kind::kNumber;
  if (number) status_.Update(ParseNumber(syntax.text).status());
  if (syntax.text.empty()) return Wrong("an empty string is null: write X is null");
  return {number ? Type::kNumber : Type::kText, [text = syntax.text](RowInHand*) { return text; }};
}

Expression Compiler::AsNumber(Expression of, const std::string& name) const {
  if (of.type == Type::kNumber) return of;
  return Changed(Type::kNumber, std::move(of), name,
                 [style = numbers_](const std::string& cell) { return ReadNumber(cell, style); });
}

Expression Compiler::Number(const Syntax& syntax) { return AsNumber(Any(syntax), syntax.text); }

Expression Compiler::Truth(const Syntax& syntax) {
  Expression made = Any(syntax);
  return made.type == Type::kTruth
             ? made
             : Wrong(Printable(syntax.text) + " is not a condition, such as X >= 500");
}

TimeOfRow Compiler::AsTime(const Syntax& syntax, const Expression& of, bool is_operand) {
  if (of.time || !reads_dates_) return of.time;
  if (syntax.kind == Syntax::Kind::kText || syntax.kind == Syntax::Kind::kNumber) {
    auto time = dates_.ReadOperand(syntax.text);
    if (time.ok()) return [constant = *time](RowInHand*) { return constant; };
    Wrong(absl::StrCat(QuotedCell(syntax.text), " ", time.status().message()));
    return nullptr;
  }
  return [of, name = syntax.text, dates = dates_,
          is_operand](RowInHand* row) -> std::optional<absl::Time> {
    std::string cell = of.value(row);
    if (cell.empty()) return std::nullopt;
    auto time = dates.Read(cell);
    // A column may hold years, or the ISO dates of an earlier query.
    if (is_operand && (!time.ok() || dates.is_epoch())) time = dates.ReadOperand(cell);
    if (time.ok()) return *time;
    row->status.Update(DateError(name, cell, time.status()));
    return std::nullopt;
  };
}

Expression Compiler::Truncate(const Syntax& call) {
  const Truncation* unit = FindTruncation(call.text);
  const Syntax& of = call.arguments[0];
  Expression cells = Any(of);
  TimeOfRow exact = AsTime(of, cells, /*is_operand=*/false);
  if (unit->periods != nullptr && cells.type == Type::kCell)
    exact = WithPeriods(std::move(exact), cells, unit->periods, dates_);
  TimeOfRow start = [unit, exact](RowInHand* row) {
    std::optional<absl::Time> time = exact(row);
    return time ? std::optional(unit->start(*time)) : std::nullopt;
  };
  auto text = [unit, start](RowInHand* row) {
    std::optional<absl::Time> time = start(row);
    return time ? absl::FormatTime(unit->format, *time, absl::UTCTimeZone()) : std::string();
  };
  return {Type::kText, text, start};
}

std::optional<Expression> Compiler::CompareColumnWithDate(const Syntax& call,
                                                          const Expression& left,
                                                          const Expression& right) {
  static const auto* iso_day = new RE2(R"(\d{4}-\d\d-\d\d)");
  static const auto* local_day = new RE2(R"(^\d\d?[-/.]\d\d?[-/.]\d{4}\b)");
  static const auto* iso_year = new RE2(R"(^[12]\d{3})");
  bool literal_first = call.arguments[0].kind == Syntax::Kind::kText;
  const Syntax& literal = call.arguments[literal_first ? 0 : 1];
  const Syntax& column = call.arguments[literal_first ? 1 : 0];
  const Expression& cells = literal_first ? right : left;
  if (literal.kind != Syntax::Kind::kText || cells.type != Type::kCell || column.text == "@key")
    return std::nullopt;
  bool orders = HasOrder(call.text);
  bool is_whole = DateFormat().Read(literal.text).ok() ||
                  (!dates_.is_epoch() && dates_.Read(literal.text).ok());
  bool is_period = !is_whole && RE2::PartialMatch(literal.text, *iso_year) &&
                   DateFormat().ReadOperand(literal.text).ok();
  // Relative to a year or a month, ISO dates have the right order as texts.
  bool as_texts = is_period && dates_.is_iso() && !absl::StrContains(literal.text, 'W');
  if (!is_whole && !is_period) {
    if (!orders || !RE2::PartialMatch(literal.text, *local_day)) return std::nullopt;
    return Wrong(QuotedCell(literal.text) +
                 " looks like a date: set its format, as in -p dates=%d/%m/%Y, or compare texts "
                 "with text(X)");
  }
  TimeOfRow constant = AsTime(literal, {}, /*is_operand=*/true);
  auto compare = [=, signs = call.text, dates = dates_, text = literal.text,
                  name = column.text](RowInHand* row) {
    std::string cell = cells.value(row);
    if (cell.empty()) return cell;
    auto holds = [&](const auto& of_cell, const auto& of_literal) {
      return literal_first ? Holds(signs, of_literal, of_cell) : Holds(signs, of_cell, of_literal);
    };
    // '2030' may also be a code: only cells that look like dates must be readable.
    auto is_text = [&] { return is_period && !RE2::PartialMatch(cell, *local_day); };
    if (as_texts && (!orders || is_text())) return holds(cell, text);
    auto time = dates.Read(cell);
    if (!time.ok() || dates.is_epoch()) time = dates.ReadOperand(cell);
    if (time.ok()) return holds(*time, *constant(row));
    if (is_text()) return holds(cell, text);
    // A log line that begins with an ISO day has the right order as a text, relative to a day.
    if (!orders || (RE2::FullMatch(text, *iso_day) && RE2::FullMatch(cell.substr(0, 10), *iso_day)))
      return holds(cell, text);
    row->status.Update(absl::InvalidArgumentError(
        absl::StrCat(DateError(name, cell, time.status()).message(), "; text(X) compares texts")));
    return std::string();
  };
  return Expression{Type::kTruth, compare};
}

// As dates if a side is one. As numbers if a side is one, and to order two cells. Else as texts.
Expression Compiler::Compare(const Syntax& call) {
  Expression left = Any(call.arguments[0]), right = Any(call.arguments[1]);
  std::string signs = call.text;  // of the orders in which it holds
  bool numbers = left.type == Type::kNumber || right.type == Type::kNumber ||
                 (HasOrder(signs) && left.type == Type::kCell && right.type == Type::kCell);
  auto calls = [&call](const char* function) {
    return std::any_of(call.arguments.begin(), call.arguments.end(), [function](const Syntax& of) {
      return of.kind == Syntax::Kind::kCall && of.text == function;
    });
  };
  if ((left.time || right.time) && !calls("text") && !(numbers && calls("year"))) {
    return {Type::kTruth,
            [signs, first = AsTime(call.arguments[0], left, /*is_operand=*/true),
             second = AsTime(call.arguments[1], right, /*is_operand=*/true)](RowInHand* row) {
              std::optional<absl::Time> a = first(row), b = second(row);
              return a && b ? Holds(signs, *a, *b) : std::string();
            }};
  }
  if (!reads_dates_) return {Type::kTruth};
  if (auto dated = CompareColumnWithDate(call, left, right)) return *std::move(dated);
  if (numbers) {
    left = AsNumber(left, call.arguments[0].text);
    right = AsNumber(right, call.arguments[1].text);
  }
  return {Type::kTruth, [=](RowInHand* row) {
            std::string a = left.value(row), b = right.value(row);
            if (a.empty() || b.empty()) return std::string();
            auto order = numbers ? *ParseNumber(a) <=> *ParseNumber(b) : a <=> b;
            return TruthText(absl::StrContains(signs, order < 0 ? '<' : order > 0 ? '>' : '='));
          }};
}

// "and" and "or", with null as in SQL. What stands behind the deciding condition is not read.
Expression Compiler::Connect(const Syntax& call) {
  std::vector<Expression> links;
  links.reserve(call.arguments.size());
  for (const Syntax& link : call.arguments) links.push_back(Truth(link));
  return {Type::kTruth, [links, decides = call.text == "or"](RowInHand* row) {
            std::string result = TruthText(!decides);
            for (const Expression& link : links) {
              std::string truth = link.value(row);
              if (truth == TruthText(decides)) return truth;
              if (truth.empty()) result.clear();
            }
            return result;
          }};
}

Expression Compiler::Match(const Syntax& call) {
  if (call.arguments[1].kind != Syntax::Kind::kText)
    return Wrong("a pattern must be in single quotes");
  auto pattern = std::make_shared<RE2>(call.arguments[1].text, RE2::Quiet);
  if (!pattern->ok()) return Wrong("the pattern is not valid: " + pattern->error());
  bool tests = call.text == "~";
  return Changed(
      tests ? Type::kTruth : Type::kCell, Any(call.arguments[0]), "", [=](const std::string& cell) {
        if (tests) return TruthText(RE2::PartialMatch(cell, *pattern));
        re2::StringPiece groups[2];
        int wanted = std::min(pattern->NumberOfCapturingGroups(), 1);
        bool found = pattern->Match(cell, 0, cell.size(), RE2::UNANCHORED, groups, wanted + 1);
        return found ? std::string(groups[wanted]) : std::string();
      });
}

Expression Compiler::Call(const Syntax& call) {
  const std::string& name = call.text;
  if (name == "and" || name == "or") return Connect(call);
  if (name.find_first_of("<=>") == 0) return Compare(call);
  if (call.arguments.size() == 2 && (name == "~" || name == "match")) return Match(call);
  if (call.arguments.size() == 1) {
    const Syntax& of = call.arguments[0];
    if (name == "text") return {Type::kText, Any(of).value};
    if (name == "not")
      return Changed(Type::kTruth, Truth(of), "",
                     [](const std::string& is) { return TruthText(is == "false"); });
    if (name == "is null")
      return {Type::kTruth,
              [cell = Any(of)](RowInHand* row) { return TruthText(cell.value(row).empty()); }};
    if (name == "trim")
      return Changed(Type::kCell, Any(of), "", [](const std::string& cell) {
        return std::string(absl::StripAsciiWhitespace(cell));
      });
    if (name == "number") {
      return Changed(Type::kNumber, Number(of), "", [](const std::string& number) {
        std::string shortest;
        AppendNumber(*ParseNumber(number), &shortest);
        return ReadNumber(shortest, NumberStyle::kPlain);  // rounding may have passed the limit
      });
    }
    if (FindTruncation(name) != nullptr) return Truncate(call);
  }
  return Wrong(
      absl::StrCat("there is no function ", Printable(name), " with ", call.arguments.size(),
                   " arguments here; available: number, text, trim, year, month, week, day, hour, "
                   "minute and time with one argument, and match(X, 'PATTERN'); at the top level "
                   "of select also count(), count, distinct, sum, avg, min, max and median with "
                   "one argument, percentile(X, PERCENT) and top(N, X, LABEL, ...)"));
}

}  // namespace kvd::mapreduce
