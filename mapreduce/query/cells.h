// Numbers and dates as people write them. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace kvd::mapreduce {

enum class NumberStyle {
  kPlain,  // -1234.5
  kPoint,  // also $1,234.50, and (1,234.50) for a negative one
  kComma,  // 1.234,50 €
};

// A text that ParseNumber takes. INVALID_ARGUMENT names the cell, and the parameters that may help.
absl::StatusOr<std::string> ReadNumber(std::string_view cell, NumberStyle style);

// `format`: as for strptime; empty: ISO 8601. A time without a zone is in UTC.
absl::StatusOr<absl::Time> ReadTime(std::string_view cell, const std::string& format);

}  // namespace kvd::mapreduce
