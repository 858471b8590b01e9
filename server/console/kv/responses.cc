#include "server/console/kv/responses.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/timestamp.h"

namespace kvd::console {

std::string JsonBytesMember(const char* name, std::string_view bytes) {
  if (!IsUtf8(bytes))
    return absl::StrCat("\"", name, "_base64\":\"", absl::Base64Escape(ToAbsl(bytes)), "\"");
  std::string json = absl::StrCat("\"", name, "\":\"");
  for (char c : bytes) {
    if (c == '"' || c == '\\' || c == '\n') {
      json += {'\\', c == '\n' ? 'n' : c};
    } else if (static_cast<unsigned char>(c) < ' ') {
      absl::StrAppend(&json, "\\u", absl::Hex(c, absl::kZeroPad4));
    } else {
      json += c;
    }
  }
  json += '"';
  return json;
}

std::string JsonVersionMember(uint64_t version) {
  return absl::StrCat(R"("version":")", version, "\"");
}

service::HttpResponse JsonObjectResponse(const std::string& members) {
  return {200, service::kJsonType, absl::StrCat("{", members, "}\n")};
}

std::string ExpiryText(uint64_t timestamp) {
  auto millis = static_cast<int64_t>(MillisOf(Timestamp(timestamp)));
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(millis),
                          absl::UTCTimeZone());
}

KvFailure KeyNotFound(const std::string& key) {
  return {absl::NotFoundError(
      absl::StrCat("the key ", Printable(key), " does not exist",
                   key.ends_with('/') ? "; for the keys with this prefix, add ?prefix" : ""))};
}

KvFailure PreconditionFailure(const Preconditions& conditions, uint64_t version) {
  KvFailure failure{
      absl::FailedPreconditionError(absl::StrCat(
          conditions.MatchHolds(version) ? "If-None-Match" : "If-Match", " does not hold: the key ",
          version == 0 ? "does not exist" : absl::StrCat("has version ", version))),
      412};
  if (version != 0) failure.fields.emplace_back("ETag", EntityTagOf(version));
  return failure;
}

}  // namespace kvd::console
