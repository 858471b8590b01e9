#include "mapreduce/functions/query/compiler.h"

#include <re2/re2.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "mapreduce/functions/query/conversion.h"
#include "mapreduce/functions/query/number_conversions.h"
#include "mapreduce/functions/query/text_conversions.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {
namespace {

using Type = Operand::Type;
using Operation = sql::Expression::Kind;

bool HasOrder(const std::string& signs) {
  return absl::StrContains(signs, '<') != absl::StrContains(signs, '>');
}

Operand Comparison(const std::string& signs, sql::ExpressionPtr left, sql::ExpressionPtr right) {
  uint32_t outcomes = (absl::StrContains(signs, '<') ? sql::kLess : 0) |
                      (absl::StrContains(signs, '=') ? sql::kEqual : 0) |
                      (absl::StrContains(signs, '>') ? sql::kGreater : 0);
  return {Type::kTruth, sql::MakeCompare(outcomes, std::move(left), std::move(right))};
}

sql::ExpressionPtr UnknownInstant() { return sql::MakeConstant(sql::Type::kNumeric, {}); }
sql::ExpressionPtr UnknownTruth() { return sql::MakeConstant(sql::Type::kBoolean, {}); }

bool IsExactNumber(sql::Type type) {
  return type == sql::Type::kBigint || type == sql::Type::kNumeric;
}
bool IsTime(sql::Type type) { return type >= sql::Type::kDate && type <= sql::Type::kTimestampTz; }

// SQL's error if the type does not accept the text; else empty.
std::string ErrorOfCast(sql::Type type, const std::string& text) {
  sql::Context context;
  sql::ParseValue(type, text, context);
  return context.error;
}

// For a cell that a type of times accepts: whether it has the form 2030-01-31.
bool IsPlainDay(std::string_view cell) {
  return cell.size() == 10 && cell[4] == '-' && cell[7] == '-' && absl::ascii_isdigit(cell[9]);
}
// The same for 2030-01-31 23:59:00.
bool IsPlainTime(std::string_view cell) {
  return cell.size() == 19 && cell[13] == ':' && cell[16] == ':' && cell.substr(11, 2) < "24";
}

// Equal values of the type have one such text. A cell that the type does not accept stays as it is.
sql::Value StandardText(sql::Type type, std::string_view cell, sql::Context& context) {
  constexpr std::string_view kMidnight = " 00:00:00";
  if (type == sql::Type::kDate && IsPlainDay(cell)) return sql::Value::Bytes(cell);
  const sql::Value value = sql::ParseValue(type, cell, context);
  if (!std::exchange(context.error, "").empty()) return sql::Value::Bytes(cell);
  std::string form;
  type == sql::Type::kNumeric ? AppendNumber(value, &form)
                              : sql::AppendText(type, value, context, &form);
  if (form.ends_with(kMidnight)) form.resize(form.size() - kMidnight.size());
  return context.arena.Copy(form);
}

sql::ExpressionPtr StandardCell(sql::ExpressionPtr cell, sql::Type type) {
  return Conversion("standard", sql::Type::kText, std::move(cell),
                    [type](std::string_view text, sql::Context& context) {
                      return StandardText(type, text, context);
                    });
}

// SQL reads more zones than ISO 8601 has, and its narrower types ignore the zone or the clock.
sql::ExpressionPtr TimeText(const Operand& of) {
  if (!IsTime(of.stored)) return of.Text();
  return Conversion("time_text", sql::Type::kText, of.value,
                    [type = of.stored](std::string_view text, sql::Context& context) {
                      const bool is_plain =
                          IsPlainDay(text) || (type != sql::Type::kDate && IsPlainTime(text));
                      return is_plain ? sql::Value::Bytes(text) : StandardText(type, text, context);
                    });
}

}  // namespace

sql::ExpressionPtr Operand::Text() const {
  if (type != Type::kTruth) return value;
  return sql::MakeCall(sql::FindCast(sql::Type::kBoolean, sql::Type::kText), {value});
}

Operand Compiler::Wrong(const std::string& why) {
  status_.Update(absl::InvalidArgumentError(why));
  return {};
}

Operand Compiler::Any(const Syntax& syntax) {
  if (syntax.kind == Syntax::Kind::kCall) return Call(syntax);
  if (syntax.kind == Syntax::Kind::kColumn) {
    std::string name = syntax.arguments.empty() ? syntax.text : kPositionMark + syntax.text;
    size_t at = std::find(columns_.begin(), columns_.end(), name) - columns_.begin();
    if (at == columns_.size()) columns_.push_back(name);
    return {
        Type::kCell, sql::MakeColumn(sql::Type::kText, static_cast<uint32_t>(at)), nullptr,
        numbers_ == NumberStyle::kPlain && dates_.is_iso() ? types_.Of(name) : sql::Type::kUnknown};
  }
  bool number = syntax.kind == Syntax::Kind::kNumber;
  if (number) status_.Update(ParseNumber(syntax.text).status());
  if (syntax.text.empty()) return Wrong("an empty string is null: write X is null");
  return {number ? Type::kNumber : Type::kText,
          sql::MakeConstant(sql::Type::kText, sql::Value::Bytes(syntax.text))};
}

Operand Compiler::Key(const Syntax& syntax) {
  Operand key = Any(syntax);
  typed_keys_.emplace_back();
  if (key.stored != sql::Type::kUnknown) typed_keys_.back() = {key.value->number, key.stored};
  return key;
}

Operand Compiler::Value(const Syntax& syntax) {
  Operand of = Any(syntax);
  if (of.stored == sql::Type::kUnknown) return of;
  return {Type::kCell, StandardCell(of.value, of.stored)};
}

Operand Compiler::JoinKey(const Syntax& syntax, sql::Type other) {
  Operand key = Key(syntax);
  const bool is_fraction = key.stored == sql::Type::kNumeric || key.stored == sql::Type::kDouble;
  const bool converts = is_fraction ? other == sql::Type::kBigint
                        : key.stored == sql::Type::kBigint
                            ? IsExactNumber(other) || other == sql::Type::kDouble
                            : IsTime(key.stored) && other == sql::Type::kDate;
  if (!converts) return key;
  typed_keys_.back().reset();
  return {Type::kCell, StandardCell(key.value, is_fraction ? sql::Type::kNumeric : key.stored)};
}

Operand Compiler::Number(const Syntax& syntax) {
  Operand of = Any(syntax);
  if (of.type == Type::kNumber) return of;
  return {Type::kNumber, NumberText(of.Text(), numbers_, syntax.text)};
}

Operand Compiler::Truth(const Syntax& syntax) {
  Operand made = Any(syntax);
  if (made.type == Type::kTruth) return made;
  Wrong(Printable(syntax.text) + " is not a condition, such as X >= 500");
  return {Type::kTruth, UnknownTruth()};
}

sql::ExpressionPtr Compiler::AsNumeric(const Syntax& syntax, const Operand& of) const {
  if (syntax.kind == Syntax::Kind::kNumber) return NumberConstant(syntax.text);
  return NumberValue(of.Text(), of.type == Type::kNumber ? NumberStyle::kPlain : numbers_,
                     syntax.text);
}

std::optional<absl::Time> Compiler::LiteralTime(const Syntax& literal) {
  auto time = dates_.ReadOperand(literal.text);
  if (time.ok()) return *time;
  Wrong(absl::StrCat(Readable(literal.text), " ", time.status().message()));
  return std::nullopt;
}

sql::ExpressionPtr Compiler::AsInstant(const Syntax& syntax, const Operand& of,
                                       const Period* period) {
  if (of.instant != nullptr) return of.instant;
  if (!reads_dates_) return UnknownInstant();
  if (syntax.kind == Syntax::Kind::kText || syntax.kind == Syntax::Kind::kNumber) {
    std::optional<absl::Time> time = LiteralTime(syntax);
    return time ? InstantConstant(*time) : UnknownInstant();
  }
  if (period == nullptr) return ComparedInstant(TimeText(of), dates_, syntax.text);
  return CellInstant(TimeText(of), dates_, of.type == Type::kCell ? period->parts : nullptr,
                     syntax.text);
}

std::optional<Operand> Compiler::CompareColumnWithDate(const Syntax& call, const Operand& left,
                                                       const Operand& right) {
  static const auto* iso_year = new RE2(R"(^[12]\d{3})");
  bool literal_first = call.arguments[0].kind == Syntax::Kind::kText;
  const Syntax& literal = call.arguments[literal_first ? 0 : 1];
  const Syntax& column = call.arguments[literal_first ? 1 : 0];
  const Operand& cells = literal_first ? right : left;
  if (literal.kind != Syntax::Kind::kText || cells.type != Type::kCell || column.text == "@key")
    return std::nullopt;
  bool orders = HasOrder(call.text);
  bool is_whole = DateFormat().Read(literal.text).ok() ||
                  (!dates_.is_epoch() && dates_.Read(literal.text).ok());
  bool is_period = !is_whole && RE2::PartialMatch(literal.text, *iso_year) &&
                   DateFormat().ReadOperand(literal.text).ok();
  if (!is_whole && !is_period) {
    // Years below 1000 are valid only in SQL, and have the right order as texts.
    if (IsTime(cells.stored) &&
        !(literal.text.starts_with('0') && ErrorOfCast(cells.stored, literal.text).empty())) {
      return Wrong(absl::StrCat(Readable(literal.text), " is not a valid date, and the column ",
                                Readable(column.text),
                                " has dates: write it as 2030-01-31, or "
                                "compare texts with text(X)"));
    }
    if (!orders || !LooksLikeLocalDay(literal.text)) return std::nullopt;
    return Wrong(Readable(literal.text) +
                 " looks like a date: set its format, as in -p dates=%d/%m/%Y, or compare texts "
                 "with text(X)");
  }
  DateLiteral date{literal.text, LiteralTime(literal).value_or(absl::Time()),
                   is_period && !IsTime(cells.stored), orders};
  sql::ExpressionPtr order = DateOrTextOrder(TimeText(cells), date, dates_, column.text);
  sql::ExpressionPtr zero = sql::MakeConstant(sql::Type::kBigint, sql::Value::Integer(0));
  return literal_first ? Comparison(call.text, zero, order) : Comparison(call.text, order, zero);
}

std::optional<Operand> Compiler::CompareByTypes(const Syntax& call, const Operand& left,
                                                const Operand& right) {
  const std::vector<Syntax>& sides = call.arguments;
  const size_t own = left.stored != sql::Type::kUnknown ? 0 : 1;
  const sql::Type type = own == 0 ? left.stored : right.stored;
  const Syntax& other = sides[1 - own];
  const bool has_literal = other.kind == Syntax::Kind::kText;
  if (IsTime(type) && other.kind == Syntax::Kind::kNumber) {
    return Wrong(absl::StrCat(other.text, " is a number, and the column ",
                              Readable(sides[own].text),
                              " has dates: write a date as '2030-01-31'"));
  }
  if (IsTime(left.stored) && IsTime(right.stored)) {
    if (!HasOrder(call.text) && left.stored == right.stored)
      return Comparison(call.text, StandardCell(left.value, type), StandardCell(right.value, type));
    return Comparison(call.text, AsInstant(sides[0], left, nullptr),
                      AsInstant(sides[1], right, nullptr));
  }
  const bool is_double = type == sql::Type::kDouble;
  const bool has_constant = has_literal || (is_double && other.kind == Syntax::Kind::kNumber);
  if ((type == sql::Type::kBoolean || type == sql::Type::kInterval || is_double) &&
      (has_constant || left.stored == right.stored)) {
    if (std::string error = has_constant ? ErrorOfCast(type, other.text) : ""; !error.empty())
      return Wrong(error);
    const sql::Function* cast = sql::FindCast(sql::Type::kText, type);
    return Comparison(call.text, sql::MakeCall(cast, {left.value}),
                      sql::MakeCall(cast, {right.value}));
  }
  auto is_number = [](sql::Type of) { return IsExactNumber(of) || of == sql::Type::kDouble; };
  if (!is_number(type) || !(has_literal || (is_number(left.stored) && is_number(right.stored))))
    return std::nullopt;
  if (!has_literal || ParseNumber(other.text).ok())
    return Comparison(call.text, AsNumeric(sides[0], left), AsNumeric(sides[1], right));
  if (!HasOrder(call.text)) return std::nullopt;
  return Wrong(absl::StrCat(Readable(other.text), " is not a valid number, and the column ",
                            Readable(sides[own].text), " has numbers; text(X) compares texts"));
}

// As dates if a side is one. As numbers if a side is one, and to order two cells. Else as texts.
Operand Compiler::Compare(const Syntax& call) {
  const std::vector<Syntax>& sides = call.arguments;
  Operand left = Any(sides[0]), right = Any(sides[1]);
  bool numbers = left.type == Type::kNumber || right.type == Type::kNumber ||
                 (HasOrder(call.text) && left.type == Type::kCell && right.type == Type::kCell);
  auto calls = [&sides](const char* function) {
    return std::any_of(sides.begin(), sides.end(), [function](const Syntax& of) {
      return of.kind == Syntax::Kind::kCall && of.text == function;
    });
  };
  if ((left.instant || right.instant) && !calls("text") && !(numbers && calls("year"))) {
    sql::ExpressionPtr first = AsInstant(sides[0], left, nullptr);  // its error takes precedence
    return Comparison(call.text, first, AsInstant(sides[1], right, nullptr));
  }
  if (!reads_dates_) return {Type::kTruth, UnknownTruth()};
  if (auto typed = CompareByTypes(call, left, right)) return *std::move(typed);
  if (auto dated = CompareColumnWithDate(call, left, right)) return *std::move(dated);
  if (numbers) return Comparison(call.text, AsNumeric(sides[0], left), AsNumeric(sides[1], right));
  for (size_t side = 0; side < 2 && HasOrder(call.text) && !calls("text"); ++side) {
    const Operand& column = side == 0 ? left : right;
    if (sides[side].kind == Syntax::Kind::kColumn && column.stored == sql::Type::kUnknown)
      ordered_texts_.push_back(column.value->number);
  }
  return Comparison(call.text, left.Text(), right.Text());
}

Operand Compiler::Connect(const Syntax& call) {
  sql::Expressions links;
  links.reserve(call.arguments.size());
  for (const Syntax& link : call.arguments) links.push_back(Truth(link).value);
  bool is_or = call.text == "or";
  // The parser also accepts and(), whose value is the neutral element.
  if (links.empty())
    return {Type::kTruth, sql::MakeConstant(sql::Type::kBoolean, sql::Value::Boolean(!is_or))};
  return {Type::kTruth,
          sql::MakeOperation(is_or ? Operation::kOr : Operation::kAnd, std::move(links))};
}

Operand Compiler::Match(const Syntax& call) {
  if (call.arguments[1].kind != Syntax::Kind::kText)
    return Wrong("a pattern must be in single quotes");
  auto pattern = std::make_shared<const RE2>(call.arguments[1].text, RE2::Quiet);
  if (!pattern->ok()) return Wrong("the pattern is not valid: " + pattern->error());
  sql::ExpressionPtr text = Any(call.arguments[0]).Text();
  if (call.text == "~") return {Type::kTruth, MatchesPattern(text, pattern)};
  return {Type::kCell, FirstCapture(text, pattern)};
}

Operand Compiler::Call(const Syntax& call) {
  const std::string& name = call.text;
  if (name == "and" || name == "or") return Connect(call);
  if (name.find_first_of("<=>") == 0) return Compare(call);
  if (call.arguments.size() == 2 && (name == "~" || name == "match")) return Match(call);
  if (call.arguments.size() == 1) {
    const Syntax& of = call.arguments[0];
    if (name == "text") return {Type::kText, Any(of).Text()};
    if (name == "not")
      return {Type::kTruth, sql::MakeOperation(Operation::kNot, {Truth(of).value})};
    if (name == "is null")
      return {Type::kTruth, sql::MakeOperation(Operation::kIsNull, {Any(of).value})};
    if (name == "trim") return {Type::kCell, TrimmedCell(Any(of).Text())};
    if (name == "number") return {Type::kNumber, ShortestNumber(Number(of).value)};
    if (const Period* period = FindPeriod(name)) {
      sql::ExpressionPtr instant = AsInstant(of, Any(of), period);
      return {Type::kText, PeriodText(instant, period), PeriodStart(instant, period)};
    }
  }
  return Wrong(
      absl::StrCat("there is no function ", Printable(name), " with ", call.arguments.size(),
                   " arguments here; available: number, text, trim, year, month, week, day, hour, "
                   "minute and time with one argument, and match(X, 'PATTERN'); at the top level "
                   "of select also count(), count, distinct, sum, avg, min, max and median with "
                   "one argument, percentile(X, PERCENT) and top(N, X, LABEL, ...)"));
}

}  // namespace kvd::mapreduce
