#include "server/backup/s3/credential_provider.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace kvd::backup::s3 {

absl::StatusOr<Credentials> CredentialProvider::Get() {
  using Source = CredentialPlan::Source;
  absl::StatusOr<CredentialPlan> plan =
      uses_instance_ ? CredentialPlan{.source = Source::kInstance} : PlanCredentials(profile_);
  if (!plan.ok()) return plan.status();

  std::unique_lock lock(mutex_);
  if (plan->source == Source::kKeys && plan->roles.empty()) {
    error_ = absl::OkStatus();  // Permanent keys need no renewal.
    return plan->keys;
  }
  while (true) {
    if (plan_ != *plan && !fetching_) {
      plan_ = *plan;
      renewal_ = expiry_ = {};
    }
    const Clock::time_point now = Clock::now();
    const bool is_own = plan_ == *plan;
    if (now >= renewal_ && !std::exchange(fetching_, true))
      fetcher_ = std::jthread([this, plan = plan_] { Fetch(plan); });
    if (is_own && now < expiry_) {
      if (!std::exchange(renews_, true))
        renewer_ = std::jthread([this](const std::stop_token& stop) { KeepRenewing(stop); });
      return current_;
    }
    // The callers that wait for a fetch share its error.
    fetched_.wait(lock, [this, before = fetches_] { return fetches_ != before; });
    if (is_own && !error_.ok()) return error_;
  }
}

// Without it, an idle store would notice a failing renewal only at its next backup.
void CredentialProvider::KeepRenewing(const std::stop_token& stop) {
  std::condition_variable_any sleeper;
  while (true) {
    std::unique_lock lock(mutex_);
    const std::chrono::milliseconds period = check_period_;
    if (sleeper.wait_for(lock, stop, period, [&stop] { return stop.stop_requested(); })) return;
    lock.unlock();
    Get().IgnoreError();
  }
}

void CredentialProvider::Fetch(const CredentialPlan& plan) {
  constexpr std::chrono::seconds kRenewalRetry{30};
  absl::StatusOr<TemporaryCredentials> fetched = services_.Fetch(plan);
  std::lock_guard lock(mutex_);
  const Clock::time_point now = Clock::now();
  if (fetched.ok()) {
    auto lifetime = absl::ToChronoMilliseconds(
        std::clamp(fetched->lifetime, absl::Seconds(2), absl::Hours(12)));
    current_ = fetched->keys;
    renewal_ = now + lifetime / 2;
    expiry_ = now + lifetime;
    check_period_ =
        std::clamp<std::chrono::milliseconds>(lifetime / 8, std::chrono::seconds(1), kRenewalRetry);
  } else {
    renewal_ = std::min(now + kRenewalRetry, expiry_);
    if (now < expiry_ && fetched.status() != error_ && !absl::IsCancelled(fetched.status())) {
      spdlog::warn("the S3 credentials expire in {} s, and cannot be renewed: {}",
                   (expiry_ - now) / std::chrono::seconds(1),
                   std::string(fetched.status().message()));
    }
  }
  error_ = fetched.status();
  fetching_ = false;
  ++fetches_;
  fetched_.notify_all();
}

void CredentialProvider::Discard(const Credentials& credentials) {
  std::lock_guard lock(mutex_);
  if (current_ == credentials) renewal_ = expiry_ = {};
}

absl::Status CredentialProvider::RenewalError() const {
  std::lock_guard lock(mutex_);
  return renews_ ? error_ : absl::OkStatus();
}

}  // namespace kvd::backup::s3
