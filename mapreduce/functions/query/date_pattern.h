// strptime's directives, each of which takes effect or is refused. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace kvd::mapreduce {

// Replaces composite directives (%F) and synonyms (%e) by basic ones, and checks that they
// determine one time. `has_year`: the year is given separately.
absl::StatusOr<std::string> CompileDatePattern(std::string_view format, bool has_year);

// `pattern`: from CompileDatePattern, without %s. INVALID_ARGUMENT has the reason as a phrase that
// follows the text in a message; it is empty if the text does not match the pattern.
absl::StatusOr<absl::Time> MatchDatePattern(std::string_view pattern, std::string_view text,
                                            int year);

}  // namespace kvd::mapreduce
