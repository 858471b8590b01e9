#include "server/backup/s3/bucket_client.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "server/backup/s3/signature.h"

namespace kvd::backup::s3 {
namespace {

// For responses other than objects. A page of 1,000 of the longest keys has about 4 MiB.
constexpr size_t kDocumentBytesMax = 16 << 20;
// Reads ask for 8 MiB at most, but a server that ignores Range sends the whole object.
constexpr size_t kObjectBytesMax = 128 << 20;

}  // namespace

bool HasExpiredToken(const Outcome& outcome) {
  return outcome.code == "ExpiredToken" || outcome.code == "TokenRefreshRequired";
}

BucketClient::BucketClient(Endpoint endpoint, const Profile& profile,
                           const std::atomic<bool>* stopping)
    : endpoint_(std::move(endpoint)),
      credentials_(profile, endpoint_, stopping),
      service_(endpoint_.proxy, endpoint_.ca_file, stopping) {}

Outcome BucketClient::Call(const Request& request, const Reader& read) {
  if (!endpoint_.refusal.ok()) return Outcome::Of(endpoint_.refusal);
  const std::string payload_hash = Sha256Hex(request.body);
  for (bool renewed = false;; renewed = true) {
    absl::StatusOr<Credentials> credentials = credentials_.Get();
    if (!credentials.ok()) return Outcome::Of(credentials.status());
    Outcome outcome = service_.Call(
        [&](absl::Duration offset) { return Prepare(request, payload_hash, *credentials, offset); },
        read);
    if (outcome.ok()) return outcome;
    if (renewed || !HasExpiredToken(outcome)) {
      outcome.message = Describe(outcome, *credentials);
      return outcome;
    }
    credentials_.Discard(*credentials);
  }
}

HttpRequest BucketClient::Prepare(const Request& request, const std::string& payload_hash,
                                  const Credentials& credentials,
                                  absl::Duration clock_offset) const {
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

}  // namespace kvd::backup::s3
