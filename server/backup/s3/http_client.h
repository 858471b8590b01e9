// Single HTTP requests through libcurl, over a pool of connections. Redirects are not followed.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/backup/s3/credentials.h"

namespace kvd::backup::s3 {

struct HttpRequest {
  std::string method;
  std::string url;
  Settings headers = {};  // Names in lower case. No value is empty.
  std::string_view body = {};
  size_t response_bytes_max = 0;
  // If not null, libcurl signs the request for `region`, at the time of the local clock.
  const Credentials* credentials = nullptr;
  std::string region = {};
  const char* service = "s3";
};

struct HttpResponse {
  int status = 0;
  std::string body;
  // Headers; empty if absent.
  std::string bucket_region;
  std::string content_range;
  std::string etag;
  std::optional<absl::Time> date;
};

// Thread-safe.
class HttpClient {
 public:
  // An empty `proxy` means none. An empty `ca_file` means the system's certificates.
  HttpClient(std::string proxy, const std::string& ca_file, const std::atomic<bool>* stopping);
  ~HttpClient();

  // Returns the response, whatever its status, or:
  //   UNAVAILABLE           the connection failed
  //   DEADLINE_EXCEEDED     connecting timed out, or the transfer stalled
  //   FAILED_PRECONDITION   a certificate was rejected, or the response is too large
  //   CANCELLED             `*stopping` is set
  absl::StatusOr<HttpResponse> Send(const HttpRequest& request);

 private:
  class Connection;

  std::unique_ptr<Connection> Acquire();
  void Release(std::unique_ptr<Connection> connection);

  const std::string proxy_;
  std::string ca_file_;  // Empty: libcurl's default.
  const std::atomic<bool>* const stopping_;

  std::mutex mutex_;
  std::vector<std::unique_ptr<Connection>> idle_;  // Guarded by mutex_.
};

}  // namespace kvd::backup::s3
