#include "server/backup/s3/responses.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/hex.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/s3/retry_policy.h"
#include "server/backup/s3/xml.h"

namespace kvd::backup::s3 {
namespace {

constexpr size_t kDescriptionBytesMax = 300;

Outcome Malformed(const std::string& expected) {
  return Outcome::Of(absl::StatusCode::kUnavailable, "the response is not a valid " + expected);
}

Outcome ErrorOf(int http_status, const XmlElement& error) {
  std::string code = error.TextOf("Code");
  std::string message = error.TextOf("Message");
  // The further lines of such a message quote the request, with its session token.
  if (code == "SignatureDoesNotMatch") message.resize(std::min(message.size(), message.find('\n')));
  if (code == "InvalidObjectState") message += " (it is archived; restore it in the bucket first)";
  return {Classify(http_status, code), http_status, code, message};
}

// Credential agents send JSON or plain text.
Outcome ErrorOfText(const HttpResponse& response) {
  std::string code, message(absl::StripAsciiWhitespace(response.body));
  if (const Settings fields = ReadJsonFields(message); !fields.empty()) {
    code = Lookup(fields, fields.contains("code") ? "code" : "Code");
    const std::string text = Lookup(fields, fields.contains("message") ? "message" : "Message");
    if (!text.empty()) message = text;
  }
  return {Classify(response.status, code), response.status, code, message};
}

Outcome ReadDocument(const HttpResponse& response, const std::string& root_name, XmlElement& root) {
  std::optional<XmlElement> parsed = ParseXml(response.body);
  if (parsed && parsed->name == "Error") return ErrorOf(response.status, *parsed);
  // rclone omits the suffix "Result" from some names.
  if (!parsed || (parsed->name != root_name && parsed->name + "Result" != root_name))
    return Malformed(root_name);
  root = std::move(*parsed);
  return {};
}

// S3 encodes a space as '+', and '+' as "%2B".
std::string DecodeKey(std::string_view encoded) {
  std::string key;
  for (size_t i = 0; i < encoded.size(); ++i) {
    std::optional<std::string> byte;
    if (encoded[i] == '%' && i + 2 < encoded.size()) byte = FromHex(encoded.substr(i + 1, 2));
    if (byte) {
      key += *byte;
      i += 2;
    } else {
      key += encoded[i] == '+' ? ' ' : encoded[i];
    }
  }
  return key;
}

}  // namespace

Outcome Outcome::Of(absl::StatusCode status, std::string message) {
  return {status, 0, "", std::move(message)};
}

Settings ReadJsonFields(const std::string& text) {
  google::protobuf::Struct object;
  Settings fields;
  if (google::protobuf::util::JsonStringToMessage(text, &object).ok()) {
    for (const auto& field : object.fields()) fields[field.first] = field.second.string_value();
  }
  return fields;
}

Outcome ReadError(const HttpResponse& response) {
  const XmlElement root = ParseXml(response.body).value_or(XmlElement{});
  // STS wraps the error in another element.
  auto inner = std::ranges::find(root.children, std::string("Error"), &XmlElement::name);
  const XmlElement& error = inner != root.children.end() ? *inner : root;
  // The HTML page of a proxy is no message either.
  const bool is_markup =
      !root.name.empty() || absl::StartsWith(absl::StripAsciiWhitespace(response.body), "<");
  Outcome outcome = is_markup ? ErrorOf(response.status, error) : ErrorOfText(response);
  std::string region = error.TextOf("Region");
  if (region.empty()) region = response.bucket_region;
  bool is_redirect = response.status / 100 == 3;
  bool is_wrong_region = is_redirect || outcome.code == "AuthorizationHeaderMalformed" ||
                         outcome.code == "IllegalLocationConstraintException";
  if (is_wrong_region && !region.empty()) {
    outcome.message = absl::StrCat("the bucket is in region ", region);
  } else if (is_redirect) {
    outcome.message = "redirects are not followed; check the endpoint and the region";
  }
  return outcome;
}

std::string Describe(const Outcome& outcome, const Credentials& credentials) {
  // Redaction comes first: truncation could leave a part of a credential.
  std::string text = credentials.Redact(outcome.message);
  if (outcome.http_status != 0) {
    text = absl::StrCat("HTTP ", outcome.http_status, outcome.code.empty() ? "" : " ",
                        credentials.Redact(outcome.code), text.empty() ? "" : ": ", text);
  }
  std::replace_if(text.begin(), text.end(), absl::ascii_iscntrl, ' ');
  if (text.size() > kDescriptionBytesMax) text = text.substr(0, kDescriptionBytesMax) + "...";
  return ToUtf8(text);
}

Outcome ReadRange(uint64_t offset, uint64_t length, HttpResponse& response) {
  std::string& body = response.body;
  uint64_t first = 0;
  // rclone sends a range with status 200.
  if (response.status == 206 || !response.content_range.empty()) {
    // "bytes FIRST-LAST/SIZE", where SIZE may be "*".
    std::vector<std::string> fields =
        absl::StrSplit(response.content_range, absl::ByAnyChar(" -/"));
    uint64_t last = 0;
    uint64_t size = 0;
    if (fields.size() != 4 || !absl::SimpleAtoi(fields[1], &first) ||
        !absl::SimpleAtoi(fields[2], &last) || first > offset || last + 1 - first != body.size())
      return Malformed("byte range");
    // The caller would take a short range for the end of the object.
    if (absl::SimpleAtoi(fields[3], &size) && last + 1 < size &&
        (last < offset || last + 1 - offset < length))
      return Malformed("byte range");
  }
  if (offset > first || length < body.size())
    body = body.substr(std::min<uint64_t>(offset - first, body.size()), length);
  return {};
}

Outcome ReadListPage(const HttpResponse& response, ListPage& page) {
  XmlElement root;
  if (Outcome read = ReadDocument(response, "ListBucketResult", root); !read.ok()) return read;
  page = {};
  bool is_encoded = root.TextOf("EncodingType") == "url";
  for (const XmlElement& child : root.children) {
    if (child.name != "Contents" && child.name != "CommonPrefixes") continue;
    const std::string key = child.TextOf(child.name == "Contents" ? "Key" : "Prefix");
    page.keys.push_back(is_encoded ? DecodeKey(key) : key);
  }
  if (root.TextOf("IsTruncated") != "true") return {};
  page.next_token = root.TextOf("NextContinuationToken");
  if (!page.next_token.empty()) return {};
  return Outcome::Of(absl::StatusCode::kFailedPrecondition,
                     "the server does not support ListObjectsV2");
}

Outcome ReadUploadId(const HttpResponse& response, std::string& upload_id) {
  XmlElement root;
  Outcome read = ReadDocument(response, "InitiateMultipartUploadResult", root);
  upload_id = root.TextOf("UploadId");
  return read.ok() && upload_id.empty() ? Malformed("InitiateMultipartUploadResult") : read;
}

Outcome ReadCompletion(const HttpResponse& response) {
  XmlElement root;
  return ReadDocument(response, "CompleteMultipartUploadResult", root);
}

Outcome ReadDeletions(const HttpResponse& response) {
  XmlElement root;
  Outcome outcome = ReadDocument(response, "DeleteResult", root);
  for (const XmlElement& child : root.children) {
    if (child.name != "Error" || child.TextOf("Code") == "NoSuchKey") continue;
    outcome = ErrorOf(response.status, child);
    outcome.message = absl::StrCat("key ", child.TextOf("Key"), outcome.message.empty() ? "" : ": ",
                                   outcome.message);
    if (outcome.status != absl::StatusCode::kUnavailable) break;
  }
  return outcome;
}

}  // namespace kvd::backup::s3
