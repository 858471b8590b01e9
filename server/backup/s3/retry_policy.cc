#include "server/backup/s3/retry_policy.h"

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/backoff.h"

namespace kvd::backup::s3 {

absl::StatusCode Classify(int http_status, const std::string& code) {
  // A 404 without this code is about the bucket, or comes from a server that is not S3.
  if (code == "NoSuchKey") return absl::StatusCode::kNotFound;
  for (const char* transient :
       {"BadDigest", "ClientDisconnect", "ConditionalRequestConflict", "IDPCommunicationError",
        "IncompleteBody", "InternalError", "KMS.ThrottlingException", "OperationAborted",
        "PriorRequestNotComplete", "RequestLimitExceeded", "RequestTimeout", "ServiceUnavailable",
        "SlowDown", "Throttling", "ThrottlingException", "XAmzContentSHA256Mismatch"}) {
    if (code == transient) return absl::StatusCode::kUnavailable;
  }
  for (int transient : {408, 429, 499, 500, 502, 503, 504, 509, 520, 521, 522, 523, 524}) {
    if (http_status == transient) return absl::StatusCode::kUnavailable;
  }
  return absl::StatusCode::kFailedPrecondition;
}

std::optional<std::chrono::milliseconds> RetryDelay(absl::StatusCode failure, int attempts,
                                                    std::chrono::milliseconds elapsed,
                                                    double random) {
  KVD_CHECK(attempts >= 1);
  if (failure != absl::StatusCode::kUnavailable || attempts >= kAttemptsMax) return std::nullopt;
  const Duration backoff = Backoff{kBackoffMin, kBackoffMax}.Delay(attempts - 1);
  auto delay = std::chrono::duration_cast<std::chrono::milliseconds>(backoff * (1 + random) / 2);
  if (elapsed + delay > kRetryWindow) return std::nullopt;
  return delay;
}

}  // namespace kvd::backup::s3
