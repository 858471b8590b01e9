#include "server/backup/s3/upload.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "server/backup/s3/signature.h"
#include "server/backup/s3/xml.h"

namespace kvd::backup::s3 {
namespace {

// The limits of S3.
constexpr size_t kPartBytesMin = 5 << 20;
constexpr size_t kPartsMax = 10'000;

size_t SingleRequestBytesMax() { return Budget<size_t>(64 << 20, kPartBytesMin); }

// A bucket with Object Lock refuses an upload without it. MD5 is not available in FIPS mode.
Settings ChecksumHeader(std::string_view bytes) {
  std::string md5 = Md5Base64(bytes);
  return md5.empty() ? Settings() : Settings{{"content-md5", md5}};
}

Outcome UploadParts(BucketClient& client, const std::string& key, const std::string& upload_id,
                    std::string_view bytes, Settings headers) {
  const size_t part_bytes = PartBytes(bytes.size());
  std::string parts = "<CompleteMultipartUpload>";
  for (size_t offset = 0; offset < bytes.size(); offset += part_bytes) {
    std::string number = std::to_string(offset / part_bytes + 1);
    Request part{.method = "PUT",
                 .key = key,
                 .query = {{"partNumber", number}, {"uploadId", upload_id}},
                 .body = bytes.substr(offset, part_bytes)};
    part.headers = ChecksumHeader(part.body);
    Outcome outcome = client.Call(part, [&](const HttpResponse& response) {
      absl::StrAppend(&parts, "<Part>", XmlField("PartNumber", number),
                      XmlField("ETag", response.etag), "</Part>");
      return Outcome{};
    });
    if (!outcome.ok()) return outcome;
  }
  parts += "</CompleteMultipartUpload>";
  headers["content-type"] = "application/xml";
  return client.Call({.method = "POST",
                      .key = key,
                      .query = {{"uploadId", upload_id}},
                      .headers = std::move(headers),
                      .body = parts},
                     ReadCompletion);
}

}  // namespace

size_t PartBytes(size_t object_bytes) {
  return std::max(Budget<size_t>(16 << 20, kPartBytesMin),
                  (object_bytes + kPartsMax - 1) / kPartsMax);
}

Outcome Upload(BucketClient& client, const std::string& key, std::string_view bytes,
               Settings conditions) {
  if (bytes.size() <= SingleRequestBytesMax()) {
    conditions.merge(ChecksumHeader(bytes));
    return client.Call({.method = "PUT", .key = key, .headers = conditions, .body = bytes});
  }

  std::string upload_id;
  Outcome outcome =
      client.Call({.method = "POST", .key = key, .query = {{"uploads", ""}}},
                  [&](const HttpResponse& response) { return ReadUploadId(response, upload_id); });
  if (!outcome.ok()) return outcome;
  outcome = UploadParts(client, key, upload_id, bytes, std::move(conditions));
  if (outcome.code == "NoSuchUpload") {
    // The upload has expired, or it was completed and the response was lost. A new one can succeed.
    outcome.status = absl::StatusCode::kUnavailable;
  } else if (!outcome.ok()) {
    client.Call({.method = "DELETE", .key = key, .query = {{"uploadId", upload_id}}});
  }
  return outcome;
}

}  // namespace kvd::backup::s3
