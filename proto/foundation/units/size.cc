#include "proto/foundation/units/size.h"

#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::units {
namespace {

struct SizeText {
  std::string number;
  std::string unit;  // in lower case
};

SizeText SplitSize(absl::string_view text) {
  std::string lower = absl::AsciiStrToLower(absl::StripAsciiWhitespace(text));
  size_t unit = lower.find_last_not_of("abcdefghijklmnopqrstuvwxyz") + 1;
  return {std::string(absl::StripAsciiWhitespace(lower.substr(0, unit))), lower.substr(unit)};
}

std::optional<uint64_t> BytesOfUnit(absl::string_view unit) {
  absl::ConsumeSuffix(&unit, "b");
  if (unit.empty()) return 1;
  uint64_t base = absl::ConsumeSuffix(&unit, "i") ? 1024 : 1000;
  uint64_t bytes = 1;
  for (const char* prefix : {"k", "m", "g", "t", "p", "e"}) {
    bytes *= base;
    if (unit == prefix) return bytes;
  }
  return std::nullopt;
}

// `subject` begins the error, and `forms` describes the accepted values.
absl::StatusOr<uint64_t> BytesOf(const SizeText& size, uint64_t bytes_max,
                                 const std::string& subject, const char* forms) {
  auto invalid = [&](const std::string& why) { return absl::InvalidArgumentError(subject + why); };
  std::optional<uint64_t> unit = BytesOfUnit(size.unit);
  double number = 0;
  if (!unit || size.number.find_first_not_of("+0123456789.") != std::string::npos ||
      !absl::SimpleAtod(size.number, &number))
    return invalid(absl::StrCat(" is not ", forms));
  // A double cannot represent every large integer.
  if (uint64_t whole = 0; absl::SimpleAtoi(size.number, &whole) && whole <= bytes_max / *unit)
    return whole * *unit;
  double bytes = number * static_cast<double>(*unit);
  if (bytes >= static_cast<double>(bytes_max))
    return invalid(absl::StrCat(" is above the maximum of ", bytes_max, " bytes"));
  if (bytes < 1 && size.number.find_first_of("123456789") != std::string::npos)
    return invalid(" is less than one byte");
  return static_cast<uint64_t>(std::ceil(bytes));
}

// Version 0.3 accepts a hexadecimal integer in a rate, and reads a missing one as 1.
void ConvertReleasedRate(SizeText& size) {
  if (size.unit.empty() || size.number.find('-') != std::string::npos) return;
  char* end = nullptr;
  errno = 0;
  int base = size.number.find('x') != std::string::npos ? 16 : 10;
  uint64_t whole = std::strtoull(size.number.c_str(), &end, base);
  if (*end == '\0' && errno == 0) size.number = absl::StrCat(size.number.empty() ? 1 : whole);
}

}  // namespace

absl::StatusOr<uint64_t> ParseSize(const std::string& option, const std::string& text) {
  return BytesOf(SplitSize(text), std::numeric_limits<int64_t>::max(),
                 option + " " + Printable(text), "a size such as 500MiB or 1.5GB, or 0");
}

absl::StatusOr<uint64_t> ParseRate(const std::string& option, const std::string& text) {
  if (absl::AsciiStrToLower(text) == "unlimited") return 0;
  constexpr char kForms[] = "a size per second, such as 32MiB or 1.5GB, or the word unlimited";
  std::string subject = option + " " + Printable(text);
  SizeText size = SplitSize(absl::StripSuffix(text, "/s"));
  ConvertReleasedRate(size);
  auto bytes = BytesOf(size, std::numeric_limits<uint64_t>::max(), subject, kForms);
  if (!bytes.ok() || *bytes != 0) return bytes;
  return absl::InvalidArgumentError(absl::StrCat(subject, " is not ", kForms));
}

}  // namespace kvd::units
