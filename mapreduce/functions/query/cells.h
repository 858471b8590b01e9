// Numbers as people write them. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace kvd::mapreduce {

enum class NumberStyle {
  kPlain,  // -1234.5
  kPoint,  // also $1,234.50, and (1,234.50) for a negative one
  kComma,  // 1.234,50 €
};

// A text that ParseNumber takes. INVALID_ARGUMENT names the cell, and the parameters that may help.
absl::StatusOr<std::string> ReadNumber(std::string_view cell, NumberStyle style);

// The end of an error message about `cell`: each value of the parameter `numbers` that reads it,
// with the result. Empty if there is none. Slow: call it only for an error.
std::string NumberStyleHint(std::string_view cell);

}  // namespace kvd::mapreduce
