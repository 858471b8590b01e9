// Parses the durations that options take. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace kvd::units {

// The durations that one option accepts.
struct DurationRule {
  absl::Duration min = absl::Seconds(1);  // above zero
  absl::Duration max = absl::Seconds(INT64_MAX);
  absl::Duration default_unit = absl::ZeroDuration();  // of a plain number; zero: it is refused
  bool whole_seconds = false;
  const char* zero_word = nullptr;  // in lower case, such as "never"; it gives a zero duration
};

// Abseil's durations without a sign, after an optional number of days: 90s, 1h30m, 14d. The result
// is infinite after an overflow.
std::optional<absl::Duration> DurationFromText(absl::string_view text);

// Accepts those forms within `rule`. The error begins with `option`.
absl::StatusOr<absl::Duration> ParseDuration(const std::string& option, const std::string& text,
                                             const DurationRule& rule);

}  // namespace kvd::units
