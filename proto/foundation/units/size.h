// Parses the sizes and rates that options take. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

namespace kvd::units {

// Returns bytes, rounded up, and below 2^63. Units follow Kubernetes, in any case and with an
// optional B: G is a power of 1,000, and Gi one of 1,024. A number without a unit counts bytes.
// The error begins with `option`.
absl::StatusOr<uint64_t> ParseSize(const std::string& option, const std::string& text);

// Returns bytes per second for a size above zero with an optional "/s", and 0 for "unlimited".
absl::StatusOr<uint64_t> ParseRate(const std::string& option, const std::string& text);

}  // namespace kvd::units
