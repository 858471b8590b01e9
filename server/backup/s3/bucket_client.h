// Signed requests to one bucket.
#pragma once

#include <atomic>
#include <string>
#include <string_view>

#include "server/backup/s3/credential_provider.h"
#include "server/backup/s3/endpoint.h"
#include "server/backup/s3/service_client.h"

namespace kvd::backup::s3 {

struct Request {
  std::string method;
  std::string key = {};  // Empty for a request to the bucket.
  Settings query = {};
  Settings headers = {};  // Names in lower case.
  std::string_view body = {};
};

// Whether the server has refused the request because its temporary credentials have expired.
bool HasExpiredToken(const Outcome& outcome);

// Thread-safe.
class BucketClient {
 public:
  using Reader = ServiceClient::Reader;

  BucketClient(Endpoint endpoint, const Profile& profile, const std::atomic<bool>* stopping);

  // As ServiceClient::Call, but the message of a failure is the result of Describe().
  Outcome Call(const Request& request, const Reader& read = nullptr);
  const CredentialProvider& credentials() const { return credentials_; }

 private:
  HttpRequest Prepare(const Request& request, const std::string& payload_hash,
                      const Credentials& credentials, absl::Duration clock_offset) const;

  const Endpoint endpoint_;
  CredentialProvider credentials_;
  ServiceClient service_;
};

}  // namespace kvd::backup::s3
