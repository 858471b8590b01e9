#include "proto/foundation/units/duration.h"

#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::units {
namespace {

// Abseil alone would also accept a sign, "0" and "inf".
std::optional<absl::Duration> DurationWithoutDays(absl::string_view text) {
  absl::Duration duration;
  if (text.find_first_of("0123456789.") != 0 ||
      !absl::ascii_isalpha(static_cast<unsigned char>(text.back())) ||
      !absl::ParseDuration(text, &duration))
    return std::nullopt;
  return duration;
}

std::optional<absl::Duration> DurationOrNumber(absl::string_view text, absl::Duration unit) {
  // JSON output has numbers in quotes.
  constexpr char kIgnored[] = " \t\r\n\"";
  text = text.substr(0, text.find_last_not_of(kIgnored) + 1);
  if (!text.empty()) text.remove_prefix(text.find_first_not_of(kIgnored));
  double number = 0;
  if (unit != absl::ZeroDuration() && absl::SimpleAtod(text, &number) && std::isfinite(number))
    return unit * number;
  return DurationFromText(absl::StripPrefix(text, "+"));
}

std::string LimitText(absl::Duration limit) {
  constexpr absl::Duration kDay = absl::Hours(24);
  return limit % kDay == absl::ZeroDuration() ? absl::StrCat(limit / kDay, "d")
                                              : absl::FormatDuration(limit);
}

}  // namespace

std::optional<absl::Duration> DurationFromText(absl::string_view text) {
  size_t days_end = text.find('d');
  if (days_end == text.npos) return DurationWithoutDays(text);
  if (text.find_first_not_of("0123456789.") != days_end) return std::nullopt;
  auto days_as_hours = DurationWithoutDays(absl::StrCat(text.substr(0, days_end), "h"));
  text.remove_prefix(days_end + 1);
  auto rest = text.empty() ? absl::ZeroDuration() : DurationWithoutDays(text);
  if (!days_as_hours || !rest) return std::nullopt;
  return *days_as_hours * 24 + *rest;
}

absl::StatusOr<absl::Duration> ParseDuration(const std::string& option, const std::string& text,
                                             const DurationRule& rule) {
  if (rule.zero_word != nullptr && absl::AsciiStrToLower(text) == rule.zero_word)
    return absl::ZeroDuration();
  auto invalid = [&](const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(
        option, " ", Printable(text), " is ", why,
        rule.zero_word != nullptr ? absl::StrCat("; the word ", rule.zero_word, " is also accepted")
                                  : ""));
  };
  std::optional<absl::Duration> duration = DurationOrNumber(text, rule.default_unit);
  if (!duration) return invalid("not a duration such as 30s, 5m, 1h30m or 14d");
  if (*duration < rule.min) return invalid("below the minimum of " + LimitText(rule.min));
  if (*duration > rule.max) return invalid("above the maximum of " + LimitText(rule.max));
  if (rule.whole_seconds && *duration % absl::Seconds(1) != absl::ZeroDuration())
    return invalid("not a whole number of seconds");
  return *duration;
}

}  // namespace kvd::units
