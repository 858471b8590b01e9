#include "server/backup/s3/credential_provider.h"

#include <algorithm>
#include <utility>

namespace kvd::backup::s3 {

absl::StatusOr<Credentials> CredentialProvider::Get() {
  using Source = CredentialPlan::Source;
  constexpr std::chrono::seconds kRenewalRetry{30};
  // The threads that have waited for a failed fetch share its error.
  constexpr std::chrono::milliseconds kErrorKept{100};
  absl::StatusOr<CredentialPlan> plan =
      uses_instance_ ? CredentialPlan{.source = Source::kInstance} : PlanCredentials(profile_);
  if (!plan.ok()) return plan.status();
  if (plan->source == Source::kKeys && plan->roles.empty()) return plan->keys;

  std::lock_guard lock(mutex_);
  if (std::exchange(plan_, *plan) != *plan) renewal_ = expiry_ = {};
  if (Clock::now() < renewal_) return current_;
  absl::StatusOr<TemporaryCredentials> fetched = services_.Fetch(plan_);
  const Clock::time_point now = Clock::now();
  if (fetched.ok()) {
    auto lifetime = absl::ToChronoMilliseconds(
        std::clamp(fetched->lifetime, absl::Seconds(2), absl::Hours(12)));
    current_ = fetched->keys;
    renewal_ = now + lifetime / 2;
    expiry_ = now + lifetime;
  } else if (now < expiry_) {
    renewal_ = std::min(now + kRenewalRetry, expiry_);
  } else {
    current_ = fetched.status();
    renewal_ = now + kErrorKept;
  }
  return current_;
}

void CredentialProvider::Discard(const Credentials& credentials) {
  std::lock_guard lock(mutex_);
  if (current_.ok() && *current_ == credentials) renewal_ = expiry_ = {};
}

}  // namespace kvd::backup::s3
