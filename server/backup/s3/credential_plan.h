// Decides how a bucket gets its credentials. Reads the profile's files, and contacts no server.
#pragma once

#include <string>
#include <vector>

#include "server/backup/s3/credentials.h"

namespace kvd::backup::s3 {

struct CredentialPlan {
  enum class Source { kKeys, kWebIdentity, kContainer, kInstance };

  Source source = Source::kKeys;
  Credentials keys = {};        // For kKeys.
  std::string token_file = {};  // For kWebIdentity.
  // The parameters of the STS requests that assume one role after another.
  std::vector<Settings> roles = {};

  bool operator==(const CredentialPlan&) const = default;
};

// FAILED_PRECONDITION if there is no source, or the profile is inconsistent.
absl::StatusOr<CredentialPlan> PlanCredentials(const Profile& profile);

}  // namespace kvd::backup::s3
