// Exact comparison of decimal numbers of any length, as `kvctl txn` needs it. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvd::kvctl {

// The number sign * 0.digits * 10^exponent. Equal numbers have equal fields.
struct DecimalText {
  int sign = 0;  // -1, 0 or 1
  int64_t exponent = 0;
  std::string digits;  // without leading or trailing zeros

  // [+-] digits [. digits] [e [+-] digits], with spaces around it; nothing for any other text.
  static std::optional<DecimalText> Parse(std::string_view text);

  std::strong_ordering operator<=>(const DecimalText& other) const;
};

}  // namespace kvd::kvctl
