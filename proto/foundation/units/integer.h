// Recognises a unit in the value of an option that takes a plain integer. Pure.
#pragma once

#include <string_view>

#include "absl/strings/ascii.h"

namespace kvd::units {

// Follows the option's name and its value in an error.
inline constexpr const char* kWithoutUnit = " is invalid: write an integer, without a unit";

// Whether the text is like 90s or 1.5GB. A hexadecimal number has no unit.
inline bool HasUnit(std::string_view text) {
  return !text.empty() && absl::ascii_isdigit(text.front()) && absl::ascii_isalpha(text.back()) &&
         !text.starts_with("0x") && !text.starts_with("0X");
}

}  // namespace kvd::units
