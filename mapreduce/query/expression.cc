#include "mapreduce/query/expression.h"

#include <re2/re2.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/wide_decimal.h"
#include "proto/bytes.h"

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

// Their results sort as the times do.
constexpr std::pair<const char*, const char*> kTruncations[] = {{"year", "%Y"},
                                                                {"month", "%Y-%m"},
                                                                {"week", "%G-W%V"},
                                                                {"day", "%Y-%m-%d"},
                                                                {"hour", "%Y-%m-%d %H:00"},
                                                                {"minute", "%Y-%m-%d %H:%M"},
                                                                {"time", "%Y-%m-%d %H:%M:%E*S"}};

}  // namespace

Expression Compiler::Wrong(const std::string& why) {
  status_.Update(absl::InvalidArgumentError(why));
  return {};
}

Expression Compiler::Any(const Syntax& syntax) {
  if (syntax.kind == Syntax::Kind::kCall) return Call(syntax);
  if (syntax.kind == Syntax::Kind::kColumn) {
    size_t at = std::find(columns_.begin(), columns_.end(), syntax.text) - columns_.begin();
    if (at == columns_.size()) columns_.push_back(syntax.text);
    return {Type::kCell, [at](RowInHand* row) { return std::string(row->fields[at]); }};
  }
  bool number = syntax.kind == Syntax::Kind::kNumber;
  if (number) status_.Update(ParseNumber(syntax.text).status());
  if (syntax.text.empty()) return Wrong("an empty text is null: write X is null");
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
             : Wrong(Printable(syntax.text) + " is no condition, such as X >= 500");
}

// As numbers if a side is one, and to order two cells; else as texts.
Expression Compiler::Compare(const Syntax& call) {
  Expression left = Any(call.arguments[0]), right = Any(call.arguments[1]);
  std::string signs = call.text;  // of the orders in which it holds
  bool orders = absl::StrContains(signs, '<') != absl::StrContains(signs, '>');
  bool numbers = left.type == Type::kNumber || right.type == Type::kNumber ||
                 (orders && left.type == Type::kCell && right.type == Type::kCell);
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
    return Wrong("a pattern stands in single quotes");
  auto pattern = std::make_shared<RE2>(call.arguments[1].text, RE2::Quiet);
  if (!pattern->ok()) return Wrong("the pattern is wrong: " + pattern->error());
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
    for (const auto& unit : kTruncations) {
      if (name != unit.first) continue;
      return Changed(
          Type::kText, Any(of), of.text,
          [unit, dates = dates_](const std::string& cell) -> absl::StatusOr<std::string> {
            auto time = ReadTime(cell, dates);
            if (!time.ok()) return time.status();
            return absl::FormatTime(unit.second, *time, absl::UTCTimeZone());
          });
    }
  }
  return Wrong(absl::StrCat("there is no function ", Printable(name), " of ", call.arguments.size(),
                            " arguments here; there are number, text, trim, year, month, week, "
                            "day, hour, minute and time of one, and match(X, 'PATTERN'); "
                            "outermost in select also count(), count, distinct, sum, avg, min, max "
                            "and median of one, percentile(X, PERCENT) and top(N, X, LABEL, ...)"));
}

}  // namespace kvd::mapreduce
