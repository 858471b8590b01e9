// The current credentials of one bucket. Temporary ones are kept for half of their lifetime, and
// until they expire if they cannot be renewed. Thread-safe.
#pragma once

#include <chrono>
#include <mutex>

#include "server/backup/s3/credential_services.h"

namespace kvd::backup::s3 {

class CredentialProvider {
 public:
  CredentialProvider(const Profile& profile, const Endpoint& bucket,
                     const std::atomic<bool>* stopping)
      : profile_(profile),
        uses_instance_(bucket.uses_instance_credentials),
        services_(profile, bucket, stopping) {}

  // Blocks while they are fetched. Fails as PlanCredentials and CredentialServices do.
  absl::StatusOr<Credentials> Get();
  // After the server has called them expired.
  void Discard(const Credentials& credentials);

 private:
  using Clock = std::chrono::steady_clock;

  const Profile profile_;
  const bool uses_instance_;
  CredentialServices services_;

  std::mutex mutex_;  // Guards the rest, and is held during a fetch.
  CredentialPlan plan_;
  absl::StatusOr<Credentials> current_;
  Clock::time_point renewal_;
  Clock::time_point expiry_;
};

}  // namespace kvd::backup::s3
