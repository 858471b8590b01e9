// The current credentials of one bucket. Temporary ones are renewed in the background from half of
// their lifetime on, also without requests, and are used until they expire. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "server/backup/s3/credential_services.h"

namespace kvd::backup::s3 {

class CredentialProvider {
 public:
  CredentialProvider(const Profile& profile, const Endpoint& bucket,
                     const std::atomic<bool>* stopping)
      : profile_(profile),
        uses_instance_(bucket.uses_instance_credentials),
        services_(profile, bucket, stopping) {}

  // Blocks only if there are no valid ones. Fails as PlanCredentials and CredentialServices do.
  absl::StatusOr<Credentials> Get();
  // After the server has called them expired.
  void Discard(const Credentials& credentials);
  // The error of the latest renewal. OK if there have never been temporary credentials.
  absl::Status RenewalError() const;

 private:
  using Clock = std::chrono::steady_clock;

  // Runs on `fetcher_`.
  void Fetch(const CredentialPlan& plan);
  // Runs on `renewer_`.
  void KeepRenewing(const std::stop_token& stop);

  const Profile profile_;
  const bool uses_instance_;
  CredentialServices services_;

  mutable std::mutex mutex_;  // Guards the rest.
  CredentialPlan plan_;
  Credentials current_;
  absl::Status error_;  // of the latest fetch
  Clock::time_point renewal_;
  Clock::time_point expiry_;
  bool fetching_ = false;
  uint64_t fetches_ = 0;  // that have ended
  std::condition_variable fetched_;
  bool renews_ = false;                        // whether `renewer_` has started
  std::chrono::milliseconds check_period_{0};  // of `renewer_`
  std::jthread fetcher_;
  std::jthread renewer_;  // It starts fetches, so it is joined first.
};

}  // namespace kvd::backup::s3
