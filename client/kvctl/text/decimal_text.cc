#include "client/kvctl/text/decimal_text.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {

std::optional<DecimalText> DecimalText::Parse(std::string_view text) {
  text = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
  DecimalText number;
  number.sign = text.starts_with('-') ? -1 : 1;
  if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
  int32_t exponent = 0;
  size_t e = text.find_first_of("eE");
  if (e != text.npos && !absl::SimpleAtoi(ToAbsl(text.substr(e + 1)), &exponent))
    return std::nullopt;
  std::string digits(text.substr(0, e));
  size_t point = std::min(digits.find('.'), digits.size());
  digits.erase(point, 1);
  if (digits.empty() || digits.find_first_not_of("0123456789") != digits.npos) return std::nullopt;
  size_t first = digits.find_first_not_of('0');
  if (first == digits.npos) return DecimalText();
  number.exponent = exponent + static_cast<int64_t>(point) - static_cast<int64_t>(first);
  number.digits = digits.substr(first, digits.find_last_not_of('0') + 1 - first);
  return number;
}

std::strong_ordering DecimalText::operator<=>(const DecimalText& other) const {
  if (sign != other.sign) return sign <=> other.sign;
  auto mine = std::tie(exponent, digits);
  auto theirs = std::tie(other.exponent, other.digits);
  return sign < 0 ? theirs <=> mine : mine <=> theirs;
}

}  // namespace kvd::kvctl
