// The text form of numeric values.
#include "mapreduce/sql/values/numeric_digits.h"

#include <algorithm>
#include <charconv>

#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

constexpr size_t kNumericTextBytesMax = kNumericDigitsMax + 3;  // with "-0."

// Returns the end of the text. Requires: `digits` has no leading zeros.
char* WriteNumeric(bool negative, std::string_view digits, size_t scale, char* out) {
  size_t whole = digits.size() - std::min(digits.size(), scale);
  if (negative) *out++ = '-';
  if (whole == 0) *out++ = '0';
  out += digits.copy(out, whole);
  if (scale == 0) return out;
  *out++ = '.';
  out = std::fill_n(out, scale - (digits.size() - whole), '0');
  return out + digits.copy(out, scale, whole);
}

Value FailDigits(int64_t digits, Context& context) {
  return context.Fail("value overflows numeric format: it has " + std::to_string(digits) +
                      " digits, and the limit is " + std::to_string(kNumericDigitsMax));
}

// The general case: any length, spaces and an exponent.
Value ParseAnyNumeric(std::string_view text, Context& context) {
  Scanner in{TrimSpaces(text)};
  bool negative = in.TakeMinus();
  std::string digits(in.TakeDigits());
  std::string_view fraction = in.Take('.') ? in.TakeDigits() : std::string_view();
  digits += fraction;
  if (digits.empty()) {
    std::string word = AsciiLowered(in.rest);
    if (word != "nan" && word != "inf" && word != "infinity") {
      return FailSyntax("numeric", text, context);
    }
    return context.Fail("type numeric does not support NaN or infinity: " + Printable(text));
  }
  auto scale = static_cast<int64_t>(fraction.size());
  if (in.Take('e') || in.Take('E')) {
    bool down = in.TakeMinus();
    std::string_view exponent = in.TakeDigits();
    if (exponent.empty()) return FailSyntax("numeric", text, context);
    scale += down ? DigitsValue(exponent) : -DigitsValue(exponent);
  }
  if (!in.done()) return FailSyntax("numeric", text, context);
  digits.erase(0, digits.find_first_not_of('0'));
  if (scale < 0 && !digits.empty()) {
    int64_t count = static_cast<int64_t>(digits.size()) - scale;
    if (count > kNumericDigitsMax) return FailDigits(count, context);
    digits.resize(static_cast<size_t>(count), '0');
  }
  return MakeNumeric(negative, digits, std::max<int64_t>(scale, 0), context);
}

}  // namespace

NumericDigits::NumericDigits(const Value& value) : scale_(NumericScale(value)) {
  if (value.has_bytes()) {
    negative_ = value.bytes().starts_with('-');
    for (char c : value.bytes()) {
      if (IsAsciiDigit(c) && (c != '0' || !long_.empty())) long_.push_back(c);
    }
    digits_ = long_;
  } else if (value.integer != 0) {
    negative_ = value.integer < 0;
    digits_ = {short_, std::to_chars(short_, std::end(short_), AbsoluteValue(value.integer)).ptr};
  }
}

int NumericScale(const Value& value) {
  if (!value.has_bytes()) return value.scale;
  size_t point = value.bytes().find('.');
  return point == std::string_view::npos ? 0 : value.size - static_cast<int>(point) - 1;
}

Value MakeNumeric(bool negative, std::string_view digits, int64_t scale, Context& context) {
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
  int64_t count = std::max(static_cast<int64_t>(digits.size()), scale);
  if (count > kNumericDigitsMax) return FailDigits(count, context);
  if (digits.size() <= kPowerOfTenMax + 1) {
    uint64_t number = 0;
    for (char c : digits) number = number * 10 + static_cast<uint64_t>(c - '0');
    if (number <= AbsoluteValue(negative ? INT64_MIN : INT64_MAX)) {
      return Value::Decimal(static_cast<int64_t>(negative ? 0 - number : number),
                            static_cast<int>(scale));
    }
  }
  char text[kNumericTextBytesMax];
  char* end = WriteNumeric(negative, digits, static_cast<size_t>(scale), text);
  return context.arena.Copy({text, end});
}

Value ParseNumeric(std::string_view text, Context& context) {
  if (text.empty() || text.size() > kPowerOfTenMax) return ParseAnyNumeric(text, context);
  bool negative = text[0] == '-';
  size_t begin = negative ? 1 : 0;
  size_t point = text.size();
  int64_t digits = 0;
  for (size_t i = begin; i < text.size(); ++i) {
    if (IsAsciiDigit(text[i])) {
      digits = digits * 10 + (text[i] - '0');
    } else if (text[i] == '.' && point == text.size()) {
      point = i;
    } else {
      return ParseAnyNumeric(text, context);
    }
  }
  if (point == begin) return ParseAnyNumeric(text, context);
  int scale = point == text.size() ? 0 : static_cast<int>(text.size() - point - 1);
  return Value::Decimal(negative ? -digits : digits, scale);
}

void AppendNumeric(const Value& value, std::string* out) {
  if (value.has_bytes()) {
    out->append(value.bytes());
    return;
  }
  NumericDigits number(value);
  // A corrupt scale must not overrun the buffer.
  auto scale = static_cast<size_t>(std::clamp(number.scale(), 0, kNumericDigitsMax));
  char text[kNumericTextBytesMax];
  char* end = WriteNumeric(number.negative(), number.digits(), scale, text);
  out->append(text, static_cast<size_t>(end - text));
}

}  // namespace kvd::sql
