#include "server/backup/s3/bucket_client.h"

#include <algorithm>
#include <optional>
#include <random>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "server/backup/s3/retry_policy.h"
#include "server/backup/s3/signature.h"

namespace kvd::backup::s3 {
namespace {

// For responses other than objects. A page of 1,000 of the longest keys has about 4 MiB.
constexpr size_t kDocumentBytesMax = 16 << 20;
// Reads ask for 8 MiB at most, but a server that ignores Range sends the whole object.
constexpr size_t kObjectBytesMax = 128 << 20;
constexpr std::chrono::milliseconds kSleepStep{20};

double RandomFraction() {
  thread_local std::minstd_rand generator(std::random_device{}());
  return std::uniform_real_distribution<double>()(generator);
}

Outcome OutcomeOf(const absl::Status& status) {
  return Outcome::Of(status.code(), std::string(status.message()));
}

}  // namespace

bool HasExpiredToken(const Outcome& outcome) {
  return outcome.code == "ExpiredToken" || outcome.code == "TokenRefreshRequired";
}

BucketClient::BucketClient(Endpoint endpoint, const Profile& profile,
                           const std::atomic<bool>* stopping)
    : endpoint_(std::move(endpoint)),
      stopping_(stopping),
      credentials_(profile, endpoint_, stopping),
      http_(endpoint_.proxy, Lookup(profile.environment(), "AWS_CA_BUNDLE"), stopping) {}

Outcome BucketClient::Call(const Request& request, const Reader& read) {
  const std::string payload_hash = Sha256Hex(request.body);
  std::chrono::steady_clock::time_point first_failure;
  bool renewed = false;
  for (int attempts = 1;; ++attempts) {
    absl::StatusOr<Credentials> credentials = credentials_.Get();
    Outcome outcome = credentials.ok() ? Attempt(request, payload_hash, *credentials, read)
                                       : OutcomeOf(credentials.status());
    if (outcome.ok()) return outcome;
    bool renews = HasExpiredToken(outcome) && !std::exchange(renewed, true);
    if (renews) credentials_.Discard(*credentials);

    auto now = std::chrono::steady_clock::now();
    if (attempts == 1) first_failure = now;
    auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - first_failure);
    std::optional<std::chrono::milliseconds> delay =
        RetryDelay(renews ? absl::StatusCode::kUnavailable : outcome.status, attempts, elapsed,
                   RandomFraction());
    if (!delay) {
      if (outcome.status == absl::StatusCode::kDeadlineExceeded)
        outcome.status = absl::StatusCode::kUnavailable;
      if (credentials.ok()) outcome.message = Describe(outcome, *credentials) + endpoint_.advice;
      return outcome;
    }
    Sleep(*delay);
  }
}

Outcome BucketClient::Attempt(const Request& request, const std::string& payload_hash,
                              const Credentials& credentials, const Reader& read) {
  absl::StatusOr<HttpResponse> response = http_.Send(Prepare(request, payload_hash, credentials));
  if (!response.ok()) return OutcomeOf(response.status());
  if (response->status / 100 == 2) return read ? read(*response) : Outcome{};
  Outcome error = ReadError(*response);
  if (error.code == "RequestTimeTooSkewed" && response->date) {
    clock_offset_s_ = absl::ToInt64Seconds(*response->date - absl::Now());
    error.status = absl::StatusCode::kUnavailable;
  }
  return error;
}

HttpRequest BucketClient::Prepare(const Request& request, const std::string& payload_hash,
                                  const Credentials& credentials) const {
  std::string path = endpoint_.PathOf(request.key);
  std::string query = EncodeQuery(request.query);
  HttpRequest http;
  http.method = request.method;
  http.url =
      absl::StrCat(endpoint_.scheme, "://", endpoint_.host, path, query.empty() ? "" : "?", query);
  http.body = request.body;
  bool returns_object = request.method == "GET" && !request.key.empty();
  http.response_bytes_max = returns_object ? kObjectBytesMax : kDocumentBytesMax;

  http.headers = request.headers;
  http.headers["x-amz-content-sha256"] = payload_hash;
  if (!credentials.session_token.empty())
    http.headers["x-amz-security-token"] = credentials.session_token;
  // libcurl's default is the type of a form, which a server may try to parse.
  if (request.method == "PUT" || request.method == "POST")
    http.headers.emplace("content-type", "application/octet-stream");

  bool encrypts = !endpoint_.encryption.empty() &&
                  (request.method == "PUT" ? query.empty() : request.query.contains("uploads"));
  if (encrypts) http.headers.insert(endpoint_.encryption.begin(), endpoint_.encryption.end());

  absl::Duration clock_offset = absl::Seconds(clock_offset_s_.load());
  // libcurl 7.88 misorders a header whose name is a prefix of another, as those of SSE-KMS are.
  if (!encrypts && CanCurlSign(clock_offset, path, query)) {
    http.credentials = &credentials;
    http.region = endpoint_.region;
  } else {
    http.headers = SignAt(absl::Now() + clock_offset, credentials, endpoint_, request.method, path,
                          query, std::move(http.headers));
  }
  return http;
}

void BucketClient::Sleep(std::chrono::milliseconds duration) const {
  for (; duration.count() > 0 && !stopping_->load(); duration -= kSleepStep)
    std::this_thread::sleep_for(std::min(duration, kSleepStep));
}

}  // namespace kvd::backup::s3
