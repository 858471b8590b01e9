#include "mapreduce/dataflow/aggregate/number.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/values/numeric_digits.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

constexpr int kDigitsShown = 40;
constexpr int kNarrowWholeDigitsMax = 20;
constexpr int kNarrowPlacesMax = 9;

absl::Status NotANumber(std::string_view text, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("value ", Printable(text), " ", why));
}

// Removes the sign, if there is one. Returns whether it is a minus.
bool TakeSign(std::string_view* text) {
  bool negative = text->starts_with('-');
  if (negative || text->starts_with('+')) text->remove_prefix(1);
  return negative;
}

// False if there is no digit.
bool TakeDigits(std::string_view* text, std::string* digits) {
  size_t count = std::min(text->find_first_not_of("0123456789"), text->size());
  digits->append(text->substr(0, count));
  text->remove_prefix(count);
  return count > 0;
}

// [e [+-] digits]. False if it is malformed. The power saturates.
bool TakePower(std::string_view* text, int64_t* power) {
  constexpr int64_t kPowerMax = 1'000'000'000;
  if (!text->starts_with('e') && !text->starts_with('E')) return true;
  text->remove_prefix(1);
  bool negative = TakeSign(text);
  std::string digits;
  if (!TakeDigits(text, &digits)) return false;
  for (char c : digits) *power = std::min(*power * 10 + (c - '0'), kPowerMax);
  if (negative) *power = -*power;
  return true;
}

SignificantDigits ShownDigits(const sql::Value& number) {
  SignificantDigits exact = SignificantDigits::Of(number);
  if (exact.digits.size() <= kDigitsShown) return exact;
  sql::Context context;
  return SignificantDigits::Of(sql::RoundNumeric(number, kDigitsShown - exact.exponent,
                                                 sql::Rounding::kHalfAwayFromZero, context));
}

}  // namespace

SignificantDigits SignificantDigits::Of(const sql::Value& number) {
  sql::NumericDigits all(number);
  if (all.digits().empty()) return {};
  std::string_view digits = all.digits().substr(0, all.digits().find_last_not_of('0') + 1);
  return {all.negative(), std::string(digits), all.magnitude()};
}

OwnedNumeric SignificantDigits::ToNumeric() const {
  const std::string whole = digits + std::string(std::max(last_place(), 0), '0');
  sql::Context context;
  sql::Value number = sql::MakeNumeric(negative, whole, std::max(-last_place(), 0), context);
  KVD_CHECK(!context.failed());
  return OwnedNumeric(number);
}

sql::Value ParseShortNumber(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative) text.remove_prefix(1);
  if (text.empty() || text.size() > sql::kPowerOfTenMax) return {};
  int64_t digits = 0;
  size_t scale = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] >= '0' && text[i] <= '9') {
      digits = digits * 10 + (text[i] - '0');
      continue;
    }
    if (text[i] != '.' || i == 0 || scale != 0) return {};
    scale = text.size() - i - 1;
    if (scale == 0 || scale > kNarrowPlacesMax) return {};
  }
  return sql::Value::Decimal(negative ? -digits : digits, static_cast<int>(scale));
}

absl::StatusOr<OwnedNumeric> ParseNumber(std::string_view text, bool wide) {
  if (sql::Value number = ParseShortNumber(text); !number.is_null()) return OwnedNumeric(number);
  constexpr std::string_view kSpaces = " \t\r\n";
  std::string_view rest = text.substr(std::min(text.find_first_not_of(kSpaces), text.size()));
  rest = rest.substr(0, rest.find_last_not_of(kSpaces) + 1);
  SignificantDigits number{.negative = TakeSign(&rest)};
  std::string& digits = number.digits;
  bool valid = TakeDigits(&rest, &digits);
  auto exponent = static_cast<int64_t>(digits.size());
  if (valid && rest.starts_with('.')) {
    rest.remove_prefix(1);
    valid = TakeDigits(&rest, &digits);
  }
  int64_t power = 0;
  if (!valid || !TakePower(&rest, &power) || !rest.empty())
    return NotANumber(text, "is not a decimal number");
  const size_t zeros = digits.find_first_not_of('0');
  if (zeros == digits.npos) return OwnedNumeric();
  digits.erase(0, zeros);
  digits.resize(digits.find_last_not_of('0') + 1);
  exponent += power - static_cast<int64_t>(zeros);
  const int64_t places = static_cast<int64_t>(digits.size()) - exponent;
  if (!wide && exponent > kNarrowWholeDigitsMax)
    return NotANumber(text, "is not below 1e20 in magnitude");
  if (!wide && places > kNarrowPlacesMax)
    return NotANumber(text, "has more than nine decimal places");
  if (std::max(exponent, places) > kNumberDigitsMax) {
    return NotANumber(text,
                      absl::StrCat("has digits over ", kNumberDigitsMax, " places from the point"));
  }
  number.exponent = static_cast<int>(exponent);
  return number.ToNumeric();
}

void AppendNumber(const sql::Value& number, std::string* out) {
  if (!number.has_bytes() && number.scale == 0) {
    char text[24];
    out->append(text, std::to_chars(text, std::end(text), number.integer).ptr - text);
    return;
  }
  const auto [negative, digits, point] = ShownDigits(number);
  if (digits.empty()) return out->push_back('0');
  if (negative) out->push_back('-');
  auto size = static_cast<int>(digits.size());
  if (std::max(point, size) - std::min(point, 0) > kDigitsShown) {
    out->push_back(digits[0]);
    if (size > 1) out->append(".").append(digits, 1);
    absl::StrAppend(out, "e", point > 0 ? "+" : "", point - 1);
  } else if (point <= 0) {
    out->append("0.").append(static_cast<size_t>(-point), '0').append(digits);
  } else if (point >= size) {
    out->append(digits).append(static_cast<size_t>(point - size), '0');
  } else {
    out->append(digits, 0, static_cast<size_t>(point));
    out->append(".").append(digits, static_cast<size_t>(point));
  }
}

}  // namespace kvd::mapreduce
