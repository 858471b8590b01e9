// Numbers as the digits of their texts.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/wide_decimal.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

enum Sign : char { kNegative = 1, kZero = 2, kPositive = 3 };

bool TakeDigits(std::string_view* text, std::string* digits) {
  size_t count = 0;
  while (count < text->size() && (*text)[count] >= '0' && (*text)[count] <= '9') ++count;
  digits->append(text->substr(0, count));
  text->remove_prefix(count);
  return count > 0;
}

// [e [+-] digits]. False: it is malformed. Beyond a million it is cut.
bool TakePower(std::string_view* text, int64_t* power) {
  if (text->empty() || (text->front() != 'e' && text->front() != 'E')) return true;
  text->remove_prefix(1);
  bool negative = !text->empty() && text->front() == '-';
  if (!text->empty() && (text->front() == '-' || text->front() == '+')) text->remove_prefix(1);
  std::string digits;
  if (!TakeDigits(text, &digits)) return false;
  constexpr int64_t kFar = 1'000'000'000;
  int64_t value = 0;
  for (char c : digits) value = std::min(value * 10 + (c - '0'), kFar);
  *power = negative ? -value : value;
  return true;
}

}  // namespace

absl::StatusOr<DecimalDigits> ParseDigits(std::string_view text) {
  constexpr std::string_view kSpaces = " \t\r\n";
  std::string_view rest = text;
  rest.remove_prefix(std::min(rest.find_first_not_of(kSpaces), rest.size()));
  rest = rest.substr(0, rest.find_last_not_of(kSpaces) + 1);
  DecimalDigits number;
  number.negative = !rest.empty() && rest.front() == '-';
  if (!rest.empty() && (rest.front() == '-' || rest.front() == '+')) rest.remove_prefix(1);
  bool valid = TakeDigits(&rest, &number.digits);
  auto exponent = static_cast<int64_t>(number.digits.size());
  if (valid && !rest.empty() && rest.front() == '.') {
    rest.remove_prefix(1);
    valid = TakeDigits(&rest, &number.digits);
  }
  int64_t power = 0;
  valid = valid && TakePower(&rest, &power) && rest.empty();
  if (!valid) {
    return absl::InvalidArgumentError(
        absl::StrCat("value ", Printable(text), " is not a decimal number"));
  }
  size_t zeros = std::min(number.digits.find_first_not_of('0'), number.digits.size());
  number.digits.erase(0, zeros);
  number.digits.resize(number.digits.find_last_not_of('0') + 1);
  if (number.digits.empty()) return DecimalDigits{};
  exponent += power - static_cast<int64_t>(zeros);
  auto last = exponent - static_cast<int64_t>(number.digits.size());
  if (exponent > kNumberDigitsMax || last < -kNumberDigitsMax) {
    return absl::InvalidArgumentError(absl::StrCat("value ", Printable(text), " has digits over ",
                                                   kNumberDigitsMax, " places from the point"));
  }
  number.exponent = static_cast<int>(exponent);
  return number;
}

// sortable = sign (1 B) exponent (2 B) digits 0: of a negative number the complement of what
// follows the sign, of 0 the sign alone.
std::string SortableBytes(const DecimalDigits& number) {
  if (number.digits.empty()) return std::string(1, kZero);
  auto exponent = static_cast<uint32_t>(number.exponent + 2 * kNumberDigitsMax);
  std::string out = {static_cast<char>(exponent >> 8), static_cast<char>(exponent)};
  out += number.digits;
  out.push_back('\0');
  if (!number.negative) return std::string(1, kPositive) + out;
  // The greater the magnitude, the earlier.
  for (char& c : out) c = static_cast<char>(~c);
  return std::string(1, kNegative) + out;
}

size_t SortableSize(std::string_view in) {
  constexpr size_t kHead = 3;
  if (in.size() < kHead || in[0] == kZero) return std::min<size_t>(in.size(), 1);
  size_t end = in.find(in[0] == kNegative ? '\xff' : '\0', kHead);
  return end == in.npos ? in.size() : end + 1;
}

}  // namespace kvd::mapreduce
