#include "server/backup/s3/http_client.h"

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"

namespace kvd::backup::s3 {
namespace {

constexpr size_t kIdleConnectionsMax = 16;
constexpr long kIdleSecondsMax = 20;
constexpr long kConnectTimeoutSeconds = 10;  // Includes name resolution and the TLS handshake.
constexpr int kPollMs = 50;
constexpr long kBufferBytes = 256 << 10;
// Content-Length is not trusted with a larger allocation.
constexpr curl_off_t kReservedBytesMax = 256 << 20;

// A transfer fails after this long without a byte in either direction.
std::chrono::seconds StallTimeout() { return std::chrono::seconds(Budget(15, 5)); }

// The release archive contains Debian's libcurl, whose default path other systems may not have.
std::string FindSystemCertificates() {
  const char* built_in = curl_version_info(CURLVERSION_NOW)->cainfo;
  if (built_in != nullptr && access(built_in, R_OK) == 0) return "";
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (access(path, R_OK) == 0) return path;
  }
  return "";
}

curl_socket_t OpenSocket(void*, curlsocktype, curl_sockaddr* address) {
  // Child processes must not inherit the connection.
  int fd = socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
  // A slow upload would appear stalled while the kernel drains a large send buffer.
  int unsent_bytes_max = kBufferBytes;
  if (fd >= 0) setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes_max, sizeof(int));
  return fd;
}

absl::StatusCode CodeOfCurlError(CURLcode error) {
  switch (error) {
    case CURLE_OPERATION_TIMEDOUT: return absl::StatusCode::kDeadlineExceeded;
    case CURLE_BAD_FUNCTION_ARGUMENT:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT: return absl::StatusCode::kFailedPrecondition;
    default: return absl::StatusCode::kUnavailable;
  }
}

}  // namespace

// Runs one request at a time. The multi handle keeps the socket open between requests, and lets a
// request be cancelled sooner than the progress callback would, which may run only once a second.
class HttpClient::Connection {
 public:
  explicit Connection(const HttpClient& client) : client_(client) {
    KVD_CHECK(multi_ != nullptr && easy_ != nullptr);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    curl_easy_cleanup(easy_);
    curl_multi_cleanup(multi_);
  }

  absl::StatusOr<HttpResponse> Send(const HttpRequest& request) {
    curl_slist* headers = nullptr;
    for (const auto& [name, value] : request.headers) {
      headers = curl_slist_append(headers, absl::StrCat(name, ": ", value).c_str());
      KVD_CHECK(headers != nullptr);
    }
    body_.clear();
    body_bytes_max_ = request.response_bytes_max;
    error_[0] = '\0';
    SetTransportOptions();
    SetRequestOptions(request, headers);

    curl_multi_add_handle(multi_, easy_);
    absl::Status status = Transfer();
    curl_multi_remove_handle(multi_, easy_);
    absl::StatusOr<HttpResponse> response = TakeResponse();
    curl_easy_reset(easy_);
    curl_slist_free_all(headers);
    if (!status.ok()) return status;
    return response;
  }

 private:
  void SetTransportOptions() {
    curl_easy_setopt(easy_, CURLOPT_NOSIGNAL, 1L);
    // Cancellation does not wait for a name resolution in progress.
    curl_easy_setopt(easy_, CURLOPT_QUICK_EXIT, 1L);
    curl_easy_setopt(easy_, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
    // Even when empty, these two override the proxy variables of the environment.
    curl_easy_setopt(easy_, CURLOPT_PROXY, client_.proxy_.c_str());
    curl_easy_setopt(easy_, CURLOPT_NOPROXY, "");
    if (!client_.ca_file_.empty()) {
      curl_easy_setopt(easy_, CURLOPT_CAINFO, client_.ca_file_.c_str());
      curl_easy_setopt(easy_, CURLOPT_CAPATH, nullptr);
      curl_easy_setopt(easy_, CURLOPT_PROXY_CAINFO, client_.ca_file_.c_str());
    }
    curl_easy_setopt(easy_, CURLOPT_OPENSOCKETFUNCTION, OpenSocket);
    curl_easy_setopt(easy_, CURLOPT_CONNECTTIMEOUT, kConnectTimeoutSeconds);
    curl_easy_setopt(easy_, CURLOPT_MAXAGE_CONN, kIdleSecondsMax);
    curl_easy_setopt(easy_, CURLOPT_BUFFERSIZE, kBufferBytes);
    curl_easy_setopt(easy_, CURLOPT_UPLOAD_BUFFERSIZE, kBufferBytes);
    curl_easy_setopt(easy_, CURLOPT_USERAGENT, "kvd");
    curl_easy_setopt(easy_, CURLOPT_ERRORBUFFER, error_);
    curl_easy_setopt(easy_, CURLOPT_WRITEFUNCTION, OnBody);
    curl_easy_setopt(easy_, CURLOPT_WRITEDATA, this);
  }

  void SetRequestOptions(const HttpRequest& request, curl_slist* headers) {
    curl_easy_setopt(easy_, CURLOPT_URL, request.url.c_str());
    // "." and ".." are ordinary parts of a key, but libcurl 8 refuses to sign with this option.
    curl_easy_setopt(easy_, CURLOPT_PATH_AS_IS, request.credentials == nullptr ? 1L : 0L);
    curl_easy_setopt(easy_, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    curl_easy_setopt(easy_, CURLOPT_HTTPHEADER, headers);
    if (request.method == "PUT" || request.method == "POST") {
      // With a null pointer, libcurl would read the body from standard input.
      curl_easy_setopt(easy_, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
      curl_easy_setopt(easy_, CURLOPT_POSTFIELDSIZE_LARGE,
                       static_cast<curl_off_t>(request.body.size()));
    }
    if (request.credentials != nullptr) {
      std::string provider = absl::StrCat("aws:amz:", request.region, ":", request.service);
      curl_easy_setopt(easy_, CURLOPT_AWS_SIGV4, provider.c_str());
      // The default, Basic authentication, would send the secret key.
      curl_easy_setopt(easy_, CURLOPT_HTTPAUTH, CURLAUTH_AWS_SIGV4);
      curl_easy_setopt(easy_, CURLOPT_USERNAME, request.credentials->access_key.c_str());
      curl_easy_setopt(easy_, CURLOPT_PASSWORD, request.credentials->secret_key.c_str());
    }
  }

  // libcurl's low-speed limit rounds to bytes per second, so it would not count the occasional
  // space that S3 sends while it completes a multipart upload.
  absl::Status Transfer() {
    curl_off_t transferred = 0;
    auto progress_time = std::chrono::steady_clock::now();
    while (!client_.stopping_->load()) {
      int count = 0;
      if (CURLMcode error = curl_multi_perform(multi_, &count); error != CURLM_OK)
        return absl::UnavailableError(curl_multi_strerror(error));
      if (const CURLMsg* done = curl_multi_info_read(multi_, &count))
        return StatusOf(done->data.result);
      auto now = std::chrono::steady_clock::now();
      curl_off_t total = Size(CURLINFO_SIZE_UPLOAD_T) + Size(CURLINFO_SIZE_DOWNLOAD_T);
      if (std::exchange(transferred, total) != total) progress_time = now;
      if (now - progress_time > StallTimeout()) {
        return absl::DeadlineExceededError(
            absl::StrCat("the transfer stalled for ", StallTimeout().count(), " s"));
      }
      curl_multi_poll(multi_, nullptr, 0, kPollMs, nullptr);
    }
    return absl::CancelledError("the store is stopping");
  }

  absl::Status StatusOf(CURLcode result) const {
    if (result == CURLE_OK) return absl::OkStatus();
    if (result == CURLE_WRITE_ERROR)
      return absl::FailedPreconditionError(
          absl::StrCat("the response is too large: its limit is ", body_bytes_max_, " bytes"));
    return {CodeOfCurlError(result), error_[0] != '\0' ? error_ : curl_easy_strerror(result)};
  }

  static size_t OnBody(char* bytes, size_t, size_t count, void* context) {
    auto& self = *static_cast<Connection*>(context);
    if (count > self.body_bytes_max_ - self.body_.size()) return 0;
    if (self.body_.empty()) {
      self.body_.reserve(std::clamp<curl_off_t>(self.Size(CURLINFO_CONTENT_LENGTH_DOWNLOAD_T), 0,
                                                kReservedBytesMax));
    }
    self.body_.append(bytes, count);
    return count;
  }

  HttpResponse TakeResponse() {
    long status = 0;
    curl_easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &status);
    time_t date = curl_getdate(Header("date").c_str(), nullptr);
    return {.status = static_cast<int>(status),
            .body = std::move(body_),
            .bucket_region = Header("x-amz-bucket-region"),
            .content_range = Header("content-range"),
            .etag = Header("etag"),
            .date = date > 0 ? std::optional(absl::FromTimeT(date)) : std::nullopt};
  }

  std::string Header(const char* name) const {
    curl_header* header = nullptr;
    bool found = curl_easy_header(easy_, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK;
    return found ? header->value : "";
  }

  curl_off_t Size(CURLINFO info) const {
    curl_off_t size = 0;
    curl_easy_getinfo(easy_, info, &size);
    return size;
  }

  const HttpClient& client_;
  CURLM* const multi_ = curl_multi_init();
  CURL* const easy_ = curl_easy_init();

  // Of the request in progress.
  std::string body_;
  size_t body_bytes_max_ = 0;
  char error_[CURL_ERROR_SIZE] = {};
};

HttpClient::HttpClient(std::string proxy, const std::string& ca_file,
                       const std::atomic<bool>* stopping)
    : proxy_(std::move(proxy)), stopping_(stopping) {
  static std::once_flag initialised;
  std::call_once(initialised, [] { KVD_CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK); });
  ca_file_ = ca_file.empty() ? FindSystemCertificates() : ca_file;
}

HttpClient::~HttpClient() = default;

absl::StatusOr<HttpResponse> HttpClient::Send(const HttpRequest& request) {
  std::unique_ptr<Connection> connection = Acquire();
  absl::StatusOr<HttpResponse> response = connection->Send(request);
  // After a failure, a new connection resolves the name again and may reach another server.
  if (response.ok() && response->status < 500) Release(std::move(connection));
  return response;
}

std::unique_ptr<HttpClient::Connection> HttpClient::Acquire() {
  std::lock_guard lock(mutex_);
  if (idle_.empty()) return std::make_unique<Connection>(*this);
  std::unique_ptr<Connection> connection = std::move(idle_.back());
  idle_.pop_back();
  return connection;
}

void HttpClient::Release(std::unique_ptr<Connection> connection) {
  std::lock_guard lock(mutex_);
  if (idle_.size() < kIdleConnectionsMax) idle_.push_back(std::move(connection));
}

}  // namespace kvd::backup::s3
