#include "server/backup/s3/signature.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/base/check.h"

namespace kvd::backup::s3 {
namespace {

// Empty if the algorithm is not available.
std::string Digest(const EVP_MD* algorithm, std::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), digest, &size, algorithm, nullptr) != 1) return "";
  return {digest, digest + size};
}

std::string HmacSha256(const std::string& key, absl::string_view text) {
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  KVD_CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                 reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac,
                 &size) != nullptr);
  return {mac, mac + size};
}

}  // namespace

std::string Sha256Hex(std::string_view bytes) {
  std::string digest = Digest(EVP_sha256(), bytes);
  KVD_CHECK(!digest.empty());
  return absl::BytesToHexString(digest);
}

std::string Md5Base64(std::string_view bytes) {
  return absl::Base64Escape(Digest(EVP_md5(), bytes));
}

bool CanCurlSign(absl::Duration clock_offset, const std::string& path, const std::string& query) {
  return clock_offset == absl::ZeroDuration() && !absl::StrContains(query, "%2B") &&
         !absl::StrContains(path, "/.");
}

Settings SignAt(absl::Time time, const Credentials& credentials, const Endpoint& endpoint,
                const std::string& method, const std::string& path, const std::string& query,
                Settings headers, const char* service) {
  std::string timestamp = absl::FormatTime("%Y%m%dT%H%M%SZ", time, absl::UTCTimeZone());
  headers["host"] = endpoint.host;
  headers["x-amz-date"] = timestamp;

  std::string canonical = absl::StrCat(method, "\n", path, "\n", query, "\n");
  std::string names;
  for (const auto& [name, value] : headers) {
    absl::StrAppend(&canonical, name, ":", value, "\n");
    absl::StrAppend(&names, names.empty() ? "" : ";", name);
  }
  absl::StrAppend(&canonical, "\n", names, "\n", Lookup(headers, "x-amz-content-sha256"));

  std::string scope =
      absl::StrCat(timestamp.substr(0, 8), "/", endpoint.region, "/", service, "/aws4_request");
  std::string key = "AWS4" + credentials.secret_key;
  for (absl::string_view part : absl::StrSplit(scope, '/')) key = HmacSha256(key, part);
  std::string signature = HmacSha256(
      key, absl::StrCat("AWS4-HMAC-SHA256\n", timestamp, "\n", scope, "\n", Sha256Hex(canonical)));
  headers["authorization"] =
      absl::StrCat("AWS4-HMAC-SHA256 Credential=", credentials.access_key, "/", scope,
                   ", SignedHeaders=", names, ", Signature=", absl::BytesToHexString(signature));
  return headers;
}

}  // namespace kvd::backup::s3
