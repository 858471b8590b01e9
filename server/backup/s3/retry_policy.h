// Which failures of a request are retried, and when. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace kvd::backup::s3 {

// The status of an S3 error, from its HTTP status and its code, which may be empty.
absl::StatusCode Classify(int http_status, const std::string& code);

// The retries are brief, because the caller of an ObjectStore retries too.
inline constexpr int kAttemptsMax = 8;
inline constexpr std::chrono::milliseconds kBackoffMin{50};
inline constexpr std::chrono::milliseconds kBackoffMax{1000};
inline constexpr std::chrono::milliseconds kRetryWindow{5000};

// The delay before the next attempt, or nothing if the failure is final. Only UNAVAILABLE is
// retried: a timeout has taken long enough. `elapsed` counts from the first failure, so that a long
// transfer is retried too. `random` is in [0, 1].
std::optional<std::chrono::milliseconds> RetryDelay(absl::StatusCode failure, int attempts,
                                                    std::chrono::milliseconds elapsed,
                                                    double random);

}  // namespace kvd::backup::s3
