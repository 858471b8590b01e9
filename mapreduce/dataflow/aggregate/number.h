// The text of numbers in jobs. Their type is SQL's numeric, but the syntax is stricter, and the
// scale is not shown. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "mapreduce/sql/values/value.h"

namespace kvd::mapreduce {

// No digit of a number is further from the decimal point. This includes all doubles.
inline constexpr int kNumberDigitsMax = 400;

// A numeric value with its bytes.
class OwnedNumeric {
 public:
  explicit OwnedNumeric(const sql::Value& value = sql::Value::Integer(0)) : value_(value) {
    if (value.has_bytes()) bytes_ = value.bytes();
  }
  // Valid until the object is changed or moved.
  sql::Value value() const { return value_.has_bytes() ? sql::Value::Bytes(bytes_) : value_; }

 private:
  sql::Value value_;
  std::string bytes_;
};

// The value as 0.`digits` times 10^`exponent`, without zeros at either end. Zero has no digits.
struct SignificantDigits {
  static SignificantDigits Of(const sql::Value& number);
  OwnedNumeric ToNumeric() const;
  // The power of ten of the last digit.
  int last_place() const { return exponent - static_cast<int>(digits.size()); }

  bool negative = false;
  std::string digits;
  int exponent = 0;
};

// [+-] digits [. digits] [e [+-] digits], with optional spaces around it. INVALID_ARGUMENT names
// the text. Without `wide`, the limits of cluster version 1 apply: a number is below 1e20 in
// magnitude, and has at most nine decimal places.
absl::StatusOr<OwnedNumeric> ParseNumber(std::string_view text, bool wide = true);
// The same for the common numbers, which are inline and valid with and without `wide`. NULL for any
// other text.
sql::Value ParseShortNumber(std::string_view text);

// Appends the shortest text, rounded to 40 digits. It has an exponent only if it would otherwise
// need more digits.
void AppendNumber(const sql::Value& number, std::string* out);

}  // namespace kvd::mapreduce
