// The readers of S3's responses: errors, listings, multipart uploads, deletions and byte ranges.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/s3/endpoint.h"
#include "server/backup/s3/responses.h"
#include "server/backup/s3/xml.h"
#include "tests/fuzz/target.h"

namespace kvd::backup::s3 {
namespace {

void CheckDescription(const Outcome& outcome) {
  const std::string text = Describe(outcome, {"KEY", "SECRET", "TOKEN"});
  KVD_CHECK(IsUtf8(text) && std::none_of(text.begin(), text.end(), absl::ascii_iscntrl));
  for (const char* credential : {"KEY", "SECRET", "TOKEN"})
    KVD_CHECK(text.find(credential) == std::string::npos);
}

// A truncated listing must not pass for a shorter one: retention would delete the wrong backups.
void CheckTruncatedListing(const std::string& body, const ListPage& whole) {
  ListPage page;
  if (!ReadListPage({.status = 200, .body = body.substr(0, Crc32c(body) % body.size())}, page).ok())
    return;
  KVD_CHECK(page.keys == whole.keys && page.next_token == whole.next_token);
}

void CheckListingOf(const std::string& key) {
  auto listed = [](const std::string& encoding, const std::string& text) {
    ListPage page;
    std::string body =
        absl::StrCat("<ListBucketResult>", XmlField("EncodingType", encoding), "<Contents>",
                     XmlField("Key", text), "</Contents></ListBucketResult>");
    KVD_CHECK(ReadListPage({.status = 200, .body = body}, page).ok() && page.keys.size() == 1);
    return page.keys[0];
  };
  KVD_CHECK(listed("url", EncodeQuery({{"", key}}).substr(1)) == key);
  if (IsXmlText(key)) KVD_CHECK(listed("", key) == key);
}

// The input is read as the body of each kind of response, and as a key in a listing.
KVD_FUZZ_TARGET(s3_document) {
  HttpResponse response{.status = 200, .body = std::string(input)};
  ListPage page;
  std::string upload_id;
  const Outcome listing = ReadListPage(response, page), upload = ReadUploadId(response, upload_id);
  int accepted = 0;
  for (const Outcome& read : {listing, upload, ReadCompletion(response), ReadDeletions(response)}) {
    accepted += read.ok() ? 1 : 0;
    CheckDescription(read);
  }
  KVD_CHECK(accepted <= 1);
  KVD_CHECK(!upload.ok() || !upload_id.empty());
  if (listing.ok()) CheckTruncatedListing(response.body, page);
  for (int status : {301, 404, 503}) {
    response.status = status;
    const Outcome error = ReadError(response);
    KVD_CHECK(!error.ok());
    // Any other 404 would make a missing bucket look like a missing object.
    KVD_CHECK((error.status == absl::StatusCode::kNotFound) == (error.code == "NoSuchKey"));
    CheckDescription(error);
  }
  CheckListingOf(response.body);
}

// Input: the requested offset and length, the offset and length that the server sends instead, a
// Content-Range header, and the object.
KVD_FUZZ_TARGET(s3_range) {
  Reader r(input);
  const uint64_t offset = r.Varint(), length = std::max<uint64_t>(r.Varint(), 1);
  const uint64_t sent_offset = r.Varint(), sent_length = r.Varint();
  const std::string header(r.Bytes()), object(r.rest());
  const std::string wanted = object.substr(std::min<uint64_t>(offset, object.size()), length);

  HttpResponse arbitrary{.status = 206, .body = object, .content_range = header};
  KVD_CHECK(!ReadRange(offset, length, arbitrary).ok() || arbitrary.body.size() <= length);
  HttpResponse whole{.status = 200, .body = object};
  KVD_CHECK(ReadRange(offset, length, whole).ok() && whole.body == wanted);
  if (sent_offset >= object.size() || sent_length == 0) return;
  // Any range with a correct header yields the requested bytes or an error.
  HttpResponse part{.status = 206, .body = object.substr(sent_offset, sent_length)};
  part.content_range = absl::StrCat("bytes ", sent_offset, "-", sent_offset + part.body.size() - 1,
                                    "/", object.size());
  const bool accepted = ReadRange(offset, length, part).ok();
  KVD_CHECK(accepted ? part.body == wanted : sent_offset != offset || sent_length < length);
}

}  // namespace
}  // namespace kvd::backup::s3
