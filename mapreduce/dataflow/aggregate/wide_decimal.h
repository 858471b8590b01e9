// Exact decimal numbers of any size that a double can have: what Decimal (decimal.h) does not hold.
// Sums are exact too, so that they don't depend on the order of adding.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/aggregate/decimal.h"

namespace kvd::mapreduce {

// No digit of a number stands further from the point.
inline constexpr int kNumberDigitsMax = 400;

// A number as its digits, without zeros at either end: 0.DIGITS times ten to the power of
// `exponent`. Zero has no digits.
struct DecimalDigits {
  bool negative = false;
  std::string digits;
  int exponent = 0;
};

// Texts as ParseDecimal takes them, of any number of digits. INVALID_ARGUMENT naming the text if it
// is none, or has digits beyond kNumberDigitsMax.
absl::StatusOr<DecimalDigits> ParseDigits(std::string_view text);

// Bytes that sort as the numbers do; none begins with another one.
std::string SortableBytes(const DecimalDigits& number);
// How many bytes of `in` these are.
size_t SortableSize(std::string_view in);

// Used by one thread.
class WideDecimal {
 public:
  WideDecimal() = default;
  explicit WideDecimal(Decimal value);
  explicit WideDecimal(const DecimalDigits& number);

  void Add(const WideDecimal& other);
  std::strong_ordering operator<=>(const WideDecimal& other) const;
  bool operator==(const WideDecimal& other) const = default;

  // The number, if it is a whole number of 1e-9 and below 2^125 of these in magnitude.
  std::optional<Decimal> Narrow() const;
  // Without an exponent if that takes no more than 40 digits; of more digits than 40 it is rounded.
  void Append(std::string* out) const;
  // Stored form. It begins with two bytes that no stored Decimal begins with.
  void Encode(std::string* out) const;
  static bool IsEncoded(std::string_view in);
  // Takes the number off the front of `in`. False: it is malformed.
  bool Decode(std::string_view* in);
  size_t MemoryBytes() const { return sizeof(*this) + limbs_.capacity() * sizeof(int64_t); }

 private:
  void Put(int power, int64_t digit);
  void Normalise();
  DecimalDigits Digits() const;

  // The sum of limbs_[i] times 1e9 to the power of low_ + i. Each limb is below 1e9, the first and
  // the last one are not 0.
  bool negative_ = false;
  int low_ = 0;
  std::vector<int64_t> limbs_;
};

// Any number: a Decimal, or what none can hold.
struct ExactNumber {
  Decimal narrow = 0;
  std::shared_ptr<const WideDecimal> wide;  // null: it is `narrow`

  std::strong_ordering operator<=>(const ExactNumber& other) const;
  bool operator==(const ExactNumber& other) const { return (*this <=> other) == 0; }
};

// INVALID_ARGUMENT naming the text if it is no number.
absl::StatusOr<ExactNumber> ParseNumber(std::string_view text);
void AppendNumber(const ExactNumber& number, std::string* out);
void EncodeNumber(const ExactNumber& number, std::string* out);
// Takes the number off the front of `in`. False: it is malformed.
bool DecodeNumber(std::string_view* in, ExactNumber* number);

}  // namespace kvd::mapreduce
