#include "server/backup/s3/service_client.h"

#include <algorithm>
#include <optional>
#include <random>
#include <thread>

#include "absl/time/clock.h"
#include "server/backup/s3/retry_policy.h"

namespace kvd::backup::s3 {
namespace {

constexpr std::chrono::milliseconds kSleepStep{20};

double RandomFraction() {
  thread_local std::minstd_rand generator(std::random_device{}());
  return std::uniform_real_distribution<double>()(generator);
}

// STS reports a wrong time as a wrong signature. `skew` is that of the refused request.
bool IsClockError(const std::string& code, absl::Duration skew) {
  const bool may_be = code == "SignatureDoesNotMatch" || code == "InvalidSignatureException" ||
                      code == "RequestExpired" || code == "RequestInTheFuture";
  return code == "RequestTimeTooSkewed" || (may_be && absl::AbsDuration(skew) > absl::Minutes(4));
}

}  // namespace

Outcome ServiceClient::Call(const Prepare& prepare, const Reader& read) {
  std::chrono::steady_clock::time_point first_failure;
  for (int attempts = 1;; ++attempts) {
    Outcome outcome = Attempt(prepare, read);
    if (outcome.ok()) return outcome;
    auto now = std::chrono::steady_clock::now();
    if (attempts == 1) first_failure = now;
    auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - first_failure);
    std::optional<std::chrono::milliseconds> delay =
        RetryDelay(outcome.status, attempts, elapsed, RandomFraction());
    if (!delay) {
      if (outcome.status == absl::StatusCode::kDeadlineExceeded)
        outcome.status = absl::StatusCode::kUnavailable;
      return outcome;
    }
    Sleep(*delay);
  }
}

Outcome ServiceClient::Attempt(const Prepare& prepare, const Reader& read) {
  const absl::Duration clock_offset = absl::Seconds(clock_offset_s_.load());
  absl::StatusOr<HttpResponse> response = http_.Send(prepare(clock_offset));
  if (!response.ok()) return Outcome::Of(response.status());
  if (response->status / 100 == 2) return read ? read(*response) : Outcome{};
  Outcome error = ReadError(*response);
  if (!response->date) return error;
  const absl::Duration measured = *response->date - absl::Now();
  if (IsClockError(error.code, measured - clock_offset)) {
    clock_offset_s_ = absl::ToInt64Seconds(measured);
    error.status = absl::StatusCode::kUnavailable;
  }
  return error;
}

void ServiceClient::Sleep(std::chrono::milliseconds duration) const {
  for (; duration.count() > 0 && !stopping_->load(); duration -= kSleepStep)
    std::this_thread::sleep_for(std::min(duration, kSleepStep));
}

}  // namespace kvd::backup::s3
