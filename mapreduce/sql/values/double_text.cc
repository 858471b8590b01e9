#include "mapreduce/sql/values/double_text.h"

#include <charconv>
#include <cmath>

#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// Whether a positive integer in scientific notation is halfway between two doubles, which means
// that it has exactly 54 significant bits.
bool IsHalfway(std::string_view text) {
  size_t e = text.find('e');
  int64_t exponent = DigitsValue(text.substr(e + 2)) + 1;
  uint64_t odd = 0;
  for (char c : text.substr(0, e)) {
    if (c == '.') continue;
    odd = odd * 10 + static_cast<uint64_t>(c - '0');
    --exponent;
  }
  for (; exponent < 0 && odd % 10 == 0; ++exponent) odd /= 10;
  odd >>= __builtin_ctzll(odd);
  for (; exponent > 0 && odd >> 54 == 0; --exponent) odd *= 5;
  return exponent == 0 && odd >> 53 == 1;
}

// to_chars may return a halfway text that reads back correctly only because ties round to even.
// PostgreSQL prints more digits instead: 1e23 is 9.999999999999999e+22.
void AppendLargeDouble(double number, std::string* out) {
  constexpr auto kFormat = std::chars_format::scientific;
  char text[32];
  char* end = std::to_chars(text, std::end(text), number, kFormat).ptr;
  bool usable = number < 0x1p53 || !IsHalfway({text, end});
  for (int precision = 0; !usable; ++precision) {
    end = std::to_chars(text, std::end(text), number, kFormat, precision).ptr;
    double read = 0;
    std::from_chars(text, end, read);
    usable = precision == 16 || (read == number && !IsHalfway({text, end}));
  }
  out->append(text, static_cast<size_t>(end - text));
}

}  // namespace

Value ParseDouble(std::string_view text, Context& context) {
  std::string_view rest = TrimSpaces(text);
  if (rest.starts_with('+') && !rest.starts_with("+-")) rest.remove_prefix(1);
  double number = 0;
  auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  if (error == std::errc::invalid_argument || end != rest.data() + rest.size()) {
    return FailSyntax("double precision", text, context);
  }
  if (error == std::errc()) return Value::Double(number);
  return context.Fail(Printable(text) + " is out of range for type double precision");
}

void AppendDouble(double number, std::string* out) {
  if (std::isnan(number)) {
    out->append("NaN");
    return;
  }
  if (std::signbit(number)) out->push_back('-');
  number = std::abs(number);
  if (std::isinf(number)) {
    out->append("Infinity");
  } else if (number >= 1e15) {
    AppendLargeDouble(number, out);
  } else {
    auto format =
        number == 0 || number >= 1e-4 ? std::chars_format::fixed : std::chars_format::scientific;
    char text[32];
    char* end = std::to_chars(text, std::end(text), number, format).ptr;
    out->append(text, static_cast<size_t>(end - text));
  }
}

}  // namespace kvd::sql
