// The address of a bucket, and the URLs of its objects. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/backup/s3/credentials.h"

namespace kvd::backup::s3 {

struct Endpoint {
  std::string scheme;  // "http" or "https".
  std::string host;    // With the port, and with the bucket if addressing is virtual.
  std::string path;    // With the bucket if addressing is by path. No trailing '/'.
  std::string region;
  std::string proxy;         // A URL, or empty.
  Settings encryption = {};  // Headers of the requests that begin an object.
  bool uses_instance_credentials = false;
  std::string ca_file = {};  // Empty: the system's certificates.
  // Of each request. A store with such a target still starts, and serves its clients.
  absl::Status refusal = {};

  // The encoded path of an object; of the bucket if `key` is empty.
  std::string PathOf(std::string_view key) const;
};

// Applies the defaults to the parameters of a bucket. INVALID_ARGUMENT names the parameter or the
// variable, but never repeats its value, which may contain a password.
absl::StatusOr<Endpoint> ResolveEndpoint(const std::string& bucket, const Settings& parameters,
                                         const Profile& profile);
// The endpoint of STS for the roles of a bucket. INVALID_ARGUMENT as above.
absl::StatusOr<Endpoint> ResolveSts(const Endpoint& bucket, const Profile& profile);

// The canonical form of Signature Version 4: sorted, encoded, and with '=' after every name.
// libcurl 7.88 signs the path and the query as they are, so they must be sent in that form.
std::string EncodeQuery(const Settings& query);

}  // namespace kvd::backup::s3
