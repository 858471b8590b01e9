// Requests to one service: S3, STS or a credential agent. All get the same time limits, retries and
// correction for clock skew.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/time/time.h"
#include "server/backup/s3/http_client.h"
#include "server/backup/s3/responses.h"

namespace kvd::backup::s3 {

// Thread-safe.
class ServiceClient {
 public:
  // Interprets a 2xx response. If it returns UNAVAILABLE, the request is retried.
  using Reader = std::function<Outcome(HttpResponse&)>;
  // Makes the request of one attempt. The offset is the server's clock minus the local one.
  using Prepare = std::function<HttpRequest(absl::Duration clock_offset)>;

  // The arguments are those of HttpClient.
  ServiceClient(std::string proxy, const std::string& ca_file, const std::atomic<bool>* stopping)
      : stopping_(stopping), http_(std::move(proxy), ca_file, stopping) {}

  // Blocks until the request succeeds or its retries end. The request must be idempotent. A failure
  // has one of the codes of ObjectStore, and its message may repeat credentials.
  Outcome Call(const Prepare& prepare, const Reader& read);

 private:
  Outcome Attempt(const Prepare& prepare, const Reader& read);
  // Returns early if the store is stopping.
  void Sleep(std::chrono::milliseconds duration) const;

  const std::atomic<bool>* const stopping_;
  HttpClient http_;
  // 0 until the server rejects the time of a request.
  std::atomic<int64_t> clock_offset_s_ = 0;
};

}  // namespace kvd::backup::s3
