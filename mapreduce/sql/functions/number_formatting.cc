// to_char for numbers.
#include <algorithm>
#include <cmath>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/characters.h"
#include "mapreduce/sql/values/numeric.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

enum class Pattern { kLiteral, kNine, kZero, kPoint, kGroup, kFill, kS, kMi, kPl, kSg, kPr };

constexpr std::pair<const char*, Pattern> kNumberPatterns[] = {
    {"9", Pattern::kNine},  {"0", Pattern::kZero},  {".", Pattern::kPoint}, {"D", Pattern::kPoint},
    {",", Pattern::kGroup}, {"G", Pattern::kGroup}, {"FM", Pattern::kFill}, {"SG", Pattern::kSg},
    {"S", Pattern::kS},     {"MI", Pattern::kMi},   {"PL", Pattern::kPl},   {"PR", Pattern::kPr}};

class NumberTemplate {
 public:
  NumberTemplate(std::string_view text, std::string_view /*unused*/) {
    constexpr size_t kBytesMax = 1024;
    bool quoted = false;
    for (std::string_view rest = text; !rest.empty() && error_.empty();) {
      if (text.size() > kBytesMax) {
        error_ = absl::StrCat("it has ", text.size(), " bytes, and the limit is ", kBytesMax);
      } else if (rest[0] == '"') {
        quoted = !quoted;
        rest.remove_prefix(1);
      } else if (quoted || !TakePattern(&rest)) {
        if (quoted ? rest[0] == '\\' && rest.size() > 1 : rest.starts_with("\\\""))
          rest.remove_prefix(1);
        if (!quoted && absl::ascii_isalpha(rest[0]))
          error_ =
              "unsupported pattern at " + Printable(rest) + "; literal text needs double quotes";
        items_.emplace_back(Pattern::kLiteral, TakeCharacter(&rest));
      }
    }
    if (error_.empty() && (places_ == 0 || point_ == places_))
      error_ = "it needs a digit, and one after its decimal point";
    if (error_.empty() && sign_at_ != places_ && (sign_at_ != 0 || sign_ == Pattern::kPr) &&
        sign_ != Pattern::kLiteral)
      error_ = "a sign must precede or follow all digits, and PR must follow them";
    point_ = std::min(point_, places_);
    if (!error_.empty()) error_ = "invalid number template " + Printable(text) + ": " + error_;
  }

  const std::string& error() const { return error_; }
  int scale() const { return static_cast<int>(places_ - point_); }
  bool Fits(size_t whole_digits) const { return whole_digits <= point_; }

  // `number`: a decimal number with at most scale() digits after its point, or the name of a value
  // that is not finite. A name that fits has no decimal point.
  std::string Format(std::string_view number) const {
    const bool negative = number.starts_with('-');
    const std::string digits = DigitsOf(number.substr(negative ? 1 : 0));
    const size_t first = std::min(digits.find_first_not_of(' '), point_);
    std::string text;
    size_t place = 0;
    bool begun = false;
    auto begin = [&] { text += std::exchange(begun, true) ? "" : LeadingSign(negative); };
    for (const auto& [pattern, literal] : items_) {
      if (pattern == Pattern::kNine || pattern == Pattern::kZero) {
        if (place >= first) begin();
        if (place < digits.size()) text += begun ? digits.substr(place, 1) : Space();
        if (++place == places_) text += TrailingSign(negative);
      } else if (pattern == Pattern::kPoint) {
        begin();
        if (!absl::ascii_isalpha(digits.empty() ? ' ' : digits.back())) text += '.';
      } else if (pattern == Pattern::kGroup) {
        text += begun ? "," : Space();
      } else {
        text +=
            pattern == Pattern::kLiteral ? std::string(literal) : SignInPlace(pattern, negative);
      }
    }
    return text;
  }

 private:
  bool TakePattern(std::string_view* rest) {
    const auto* found = std::ranges::find_if(kNumberPatterns, [rest](const auto& known) {
      return absl::StartsWithIgnoreCase(ToAbsl(*rest), known.first);
    });
    if (found == std::end(kNumberPatterns)) return false;
    rest->remove_prefix(std::string_view(found->first).size());
    const Pattern pattern = items_.emplace_back(found->second, "").first;
    if (pattern == Pattern::kZero) {
      first_zero_ = std::min(first_zero_, places_);
      zeros_end_ = places_ + 1;
    }
    if (pattern == Pattern::kZero || pattern == Pattern::kNine) ++places_;
    if (pattern == Pattern::kPoint && std::exchange(point_, places_) != SIZE_MAX)
      error_ = "it has two decimal points";
    fills_ |= pattern == Pattern::kFill;
    if (pattern < Pattern::kS) return true;
    if (std::exchange(sign_, pattern) != Pattern::kLiteral) error_ = "it has two signs";
    sign_at_ = places_;
    return true;
  }

  // One character for each place that is shown, and a space for a leading place that is not.
  std::string DigitsOf(std::string_view number) const {
    const size_t whole = std::min(number.find('.'), number.size());
    const size_t decimals = number.size() - std::min(whole + 1, number.size());
    if (!Fits(whole)) return std::string(point_ + decimals, '#');
    std::string digits(point_ - whole, ' ');
    for (size_t place = first_zero_; place < digits.size(); ++place) digits[place] = '0';
    for (char c : number) digits.append(c == '.' ? 0 : 1, c);
    while (fills_ && digits.size() > std::max(point_, zeros_end_) && digits.back() == '0')
      digits.pop_back();
    if (number[0] == '0' && first_zero_ >= point_ && digits.size() > point_)
      digits[point_ - 1] = ' ';
    return digits;
  }

  std::string Space() const { return fills_ ? "" : " "; }

  std::string LeadingSign(bool negative) const {
    if (sign_ == Pattern::kMi || sign_ == Pattern::kSg) return "";
    if (sign_ == Pattern::kS) return sign_at_ != 0 ? "" : negative ? "-" : "+";
    return !negative ? Space() : sign_ == Pattern::kPr ? "<" : "-";
  }

  std::string TrailingSign(bool negative) const {
    if (sign_ == Pattern::kPr) return negative ? ">" : Space();
    return sign_ != Pattern::kS || sign_at_ == 0 ? "" : negative ? "-" : "+";
  }

  std::string SignInPlace(Pattern pattern, bool negative) const {
    if (pattern != Pattern::kMi && pattern != Pattern::kPl && pattern != Pattern::kSg) return "";
    if (pattern == (negative ? Pattern::kPl : Pattern::kMi)) return Space();
    return negative ? "-" : "+";
  }

  std::vector<std::pair<Pattern, std::string_view>> items_;
  // A place is the position of a 9 or a 0 among these patterns.
  size_t places_ = 0;
  size_t point_ = SIZE_MAX;  // the places before it
  size_t first_zero_ = SIZE_MAX;
  size_t zeros_end_ = 0;
  Pattern sign_ = Pattern::kLiteral;
  size_t sign_at_ = 0;  // the places before it
  bool fills_ = false;
  std::string error_;
};

Value FormatNumeric(Call& call) {
  const auto& format = Prepared<NumberTemplate>(call, call[1].bytes());
  if (!format.error().empty()) return call.context.Fail(format.error());
  const Value rounded =
      RoundNumeric(call[0], format.scale(), Rounding::kHalfAwayFromZero, call.context);
  if (call.context.failed()) return {};
  std::string number;
  AppendNumeric(rounded, &number);
  return call.context.arena.Copy(format.Format(number));
}

Value FormatDouble(Call& call) {
  constexpr int kSignificantDigits = 15;
  const auto& format = Prepared<NumberTemplate>(call, call[1].bytes());
  if (!format.error().empty()) return call.context.Fail(format.error());
  const double number = call[0].real;
  const std::string name = std::isnan(number) ? "NaN" : "Infinity";
  const bool finite = std::isfinite(number);
  const size_t whole = (finite ? absl::StrFormat("%.0f", std::abs(number)) : name).size();
  const int scale = std::clamp(kSignificantDigits - static_cast<int>(whole), 0, format.scale());
  if (finite) return call.context.arena.Copy(format.Format(absl::StrFormat("%.*f", scale, number)));
  std::string text = absl::StrCat(number < 0 ? "-" : "", name);
  // Like a number that does not fit, the name then fills the decimal places too.
  if (!format.Fits(whole)) absl::StrAppend(&text, ".", std::string(scale, '0'));
  return call.context.arena.Copy(format.Format(text));
}

}  // namespace

void AddNumberFormatting(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("to_char", {kBigint, kText}, kText, FormatNumeric);
  catalog.Add("to_char", {kNumeric, kText}, kText, FormatNumeric);
  catalog.Add("to_char", {kDouble, kText}, kText, FormatDouble);
}

}  // namespace kvd::sql
