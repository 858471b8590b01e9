// Signed requests to one bucket, with retries and correction for clock skew.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "server/backup/s3/credential_provider.h"
#include "server/backup/s3/endpoint.h"
#include "server/backup/s3/http_client.h"
#include "server/backup/s3/responses.h"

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
  // Interprets a 2xx response. If it returns UNAVAILABLE, the request is retried.
  using Reader = std::function<Outcome(HttpResponse&)>;

  BucketClient(Endpoint endpoint, const Profile& profile, const std::atomic<bool>* stopping);

  // Blocks until the request succeeds or its retries end. The request must be idempotent. A failure
  // has one of the codes of ObjectStore, and its message is the result of Describe().
  Outcome Call(const Request& request, const Reader& read = nullptr);

 private:
  Outcome Attempt(const Request& request, const std::string& payload_hash,
                  const Credentials& credentials, const Reader& read);
  HttpRequest Prepare(const Request& request, const std::string& payload_hash,
                      const Credentials& credentials) const;
  // Returns early if the store is stopping.
  void Sleep(std::chrono::milliseconds duration) const;

  const Endpoint endpoint_;
  const std::atomic<bool>* const stopping_;

  CredentialProvider credentials_;
  HttpClient http_;
  // The server's clock minus the local one; 0 until the server rejects the time of a request.
  std::atomic<int64_t> clock_offset_s_ = 0;
};

}  // namespace kvd::backup::s3
