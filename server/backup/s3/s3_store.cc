#include "server/backup/s3/s3_store.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/archive/archive.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/s3/bucket_client.h"
#include "server/backup/s3/signature.h"
#include "server/backup/s3/upload.h"
#include "server/backup/s3/xml.h"

namespace kvd::backup {
namespace s3 {
namespace {

constexpr size_t kDeleteBatchKeysMax = 1000;  // The limit of S3.
constexpr uint64_t kOffsetMax = INT64_MAX;    // Servers parse offsets as signed numbers.
constexpr int kExists = 412;                  // The response to If-None-Match.

Settings RangeHeader(uint64_t offset, uint64_t length) {
  if (offset == 0 && length == ObjectStore::kToEnd) return {};
  offset = std::min(offset, kOffsetMax);
  if (length > kOffsetMax - offset) return {{"range", absl::StrCat("bytes=", offset, "-")}};
  return {{"range", absl::StrCat("bytes=", offset, "-", offset + length - 1)}};
}

// Returns `after` without its last character; List() discards the few additional entries. rclone
// lists by modification time, and if start-after names an object, it omits all older ones.
std::string StartAfter(std::string after) {
  do {
    if (!after.empty()) after.pop_back();
  } while (!IsUtf8(after));
  return after;
}

// Servers without DeleteObjects or conditional writes reject them in different ways.
bool IsUnsupported(const Outcome& outcome) {
  return outcome.http_status == 405 || outcome.http_status == 501 ||
         outcome.code == "NotImplemented" || outcome.code == "InvalidArgument" ||
         outcome.code == "InvalidRequest" || outcome.code == "MalformedXML";
}

// Some servers reject the condition with a code of their own. A transient error or an expired token
// says nothing about the server's support for it.
bool RejectsCondition(const Outcome& outcome) {
  if (outcome.status != absl::StatusCode::kFailedPrecondition || HasExpiredToken(outcome))
    return false;
  return IsUnsupported(outcome) || outcome.http_status == 400;
}

class Bucket final : public S3Bucket {
 public:
  Bucket(std::string name, Endpoint endpoint, const Profile& profile,
         const std::atomic<bool>* stopping)
      : name_(std::move(name)), client_(std::move(endpoint), profile, stopping) {}

  std::unique_ptr<ObjectStore> Open(const std::string& prefix) override;
  absl::Status RenewalError() const override { return client_.credentials().RenewalError(); }

 private:
  class Store;

  const std::string name_;
  BucketClient client_;
  std::atomic<bool> has_batch_delete_ = true;
  std::atomic<bool> requires_condition_ = false;
};

class Bucket::Store final : public ObjectStore {
 public:
  Store(Bucket& bucket, std::string prefix) : bucket_(bucket), prefix_(std::move(prefix)) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override {
    KVD_CHECK(!name.empty());
    // A bucket policy forbids overwrites by denying the writes without a condition.
    bool conditional = bucket_.requires_condition_;
    Outcome outcome = Write(name, bytes, conditional);
    bool refused = conditional ? outcome.http_status == kExists || IsUnsupported(outcome)
                               : outcome.code == "AccessDenied";
    if (refused && Write(name, bytes, !conditional).ok()) {
      bucket_.requires_condition_ = !conditional;
      return absl::OkStatus();
    }
    // An unchanged marker is written again to prove that the target is writable.
    if (name != kMarkerName && WasWritten(name, bytes, outcome)) return absl::OkStatus();
    return ToStatus("write", name, outcome);
  }

  absl::Status Create(const std::string& name, std::string_view bytes) override {
    Outcome outcome = Write(name, bytes, /*conditional=*/true);
    if (RejectsCondition(outcome) && LacksConditions()) return CreateWithoutCondition(name, bytes);
    if (WasWritten(name, bytes, outcome)) return absl::OkStatus();
    if (outcome.http_status == kExists) outcome.status = absl::StatusCode::kAlreadyExists;
    return ToStatus("write", name, outcome);
  }

  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override {
    KVD_CHECK(!name.empty());
    KVD_CHECK(length > 0);
    std::string bytes;
    Request request{.method = "GET", .key = prefix_ + name, .headers = RangeHeader(offset, length)};
    Outcome outcome = bucket_.client_.Call(request, [&](HttpResponse& response) {
      Outcome read = ReadRange(offset, length, response);
      if (read.ok()) bytes = std::move(response.body);
      return read;
    });
    // 416: the object ends before the offset.
    if (!outcome.ok() && outcome.http_status != 416) return ToStatus("read", name, outcome);
    return bytes;
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override {
    const std::string prefix = prefix_ + folder;
    Request request{.method = "GET",
                    .query = {{"delimiter", "/"}, {"encoding-type", "url"}, {"list-type", "2"}}};
    if (!prefix.empty()) request.query["prefix"] = prefix;
    if (std::string start = StartAfter(after); !start.empty())
      request.query["start-after"] = prefix + start;
    std::vector<std::string> entries;
    while (true) {
      ListPage page;
      Outcome outcome = bucket_.client_.Call(
          request, [&](const HttpResponse& response) { return ReadListPage(response, page); });
      if (outcome.ok() && !page.next_token.empty() &&
          std::exchange(request.query["continuation-token"], page.next_token) == page.next_token)
        outcome = Outcome::Of(absl::StatusCode::kUnavailable, "the server repeats a page");
      if (!outcome.ok()) return ToStatus("list", folder, outcome);
      for (const std::string& key : page.keys) {
        // This also omits the empty object that some tools create to represent the folder.
        if (key.starts_with(prefix) && key.compare(prefix.size(), key.size(), after) > 0)
          entries.push_back(key.substr(prefix.size()));
      }
      if (page.next_token.empty()) break;
      request.query.erase("start-after");
    }
    std::sort(entries.begin(), entries.end());
    entries.erase(std::unique(entries.begin(), entries.end()), entries.end());
    return entries;
  }

  absl::Status Delete(const std::vector<std::string>& names) override {
    for (std::span rest(names); !rest.empty();) {
      std::span batch = rest.first(std::min(rest.size(), kDeleteBatchKeysMax));
      if (absl::Status deleted = DeleteBatch(batch); !deleted.ok()) return deleted;
      rest = rest.subspan(batch.size());
    }
    return absl::OkStatus();
  }

  std::string PathOf(const std::string& name) const override {
    std::string url = absl::StrCat("s3://", bucket_.name_, "/", prefix_, name);
    if (name.empty()) url.pop_back();
    return ToUtf8(url);
  }

 private:
  Outcome Write(const std::string& name, std::string_view bytes, bool conditional) {
    return Upload(bucket_.client_, prefix_ + name, bytes,
                  conditional ? Settings{{"if-none-match", "*"}} : Settings());
  }

  // Many errors look like the rejection of a condition. It is one only if the server accepts a
  // write without the condition, and also rejects it for an object that exists.
  bool LacksConditions() {
    const std::string probe = absl::StrCat(kProbePrefix, "CONDITION");
    const bool lacks = Write(probe, "", /*conditional=*/false).ok() &&
                       RejectsCondition(Write(probe, "", /*conditional=*/true));
    Delete({probe}).IgnoreError();
    return lacks;
  }

  // Not atomic: the look just before the write is the best that such a server allows.
  absl::Status CreateWithoutCondition(const std::string& name, std::string_view bytes) {
    absl::StatusOr<std::string> stored = Get(name, 0, kToEnd);
    if (absl::IsNotFound(stored.status())) return Put(name, bytes);
    if (!stored.ok() || *stored == bytes) return stored.status();
    return ToStatus("write", name, Outcome::Of(absl::StatusCode::kAlreadyExists, "it exists"));
  }

  // After a lost response, a retry can be refused as an overwrite. libcurl also retries by itself.
  bool WasWritten(const std::string& name, std::string_view bytes, const Outcome& outcome) {
    if (outcome.status != absl::StatusCode::kFailedPrecondition) return outcome.ok();
    absl::StatusOr<std::string> stored = Get(name, 0, kToEnd);
    return stored.ok() && *stored == bytes;
  }

  absl::Status DeleteBatch(std::span<const std::string> names) {
    std::string body = "<Delete><Quiet>true</Quiet>";
    for (const std::string& name : names) {
      // An empty key would address the bucket itself.
      KVD_CHECK(!name.empty());
      absl::StrAppend(&body, "<Object>", XmlField("Key", prefix_ + name), "</Object>");
    }
    body += "</Delete>";
    std::string md5 = Md5Base64(body);
    if (bucket_.has_batch_delete_ && IsXmlText(body) && !md5.empty()) {
      Request request{.method = "POST",
                      .query = {{"delete", ""}},
                      .headers = {{"content-md5", md5}, {"content-type", "application/xml"}},
                      .body = body};
      Outcome outcome = bucket_.client_.Call(request, ReadDeletions);
      if (!IsUnsupported(outcome)) return ToStatus("delete from", "", outcome);
      bucket_.has_batch_delete_ = false;
    }
    for (const std::string& name : names) {
      Outcome outcome = bucket_.client_.Call({.method = "DELETE", .key = prefix_ + name});
      if (!outcome.ok() && outcome.status != absl::StatusCode::kNotFound)
        return ToStatus("delete", name, outcome);
    }
    return absl::OkStatus();
  }

  absl::Status ToStatus(const char* action, const std::string& name, const Outcome& outcome) const {
    if (outcome.ok()) return absl::OkStatus();
    const absl::Status error(
        outcome.status, absl::StrCat("cannot ", action, " ", PathOf(name), ": ", outcome.message));
    return outcome.code == "InvalidObjectState" ? WithReason(error, ErrorReason::kArchived) : error;
  }

  Bucket& bucket_;
  const std::string prefix_;
};

std::unique_ptr<ObjectStore> Bucket::Open(const std::string& prefix) {
  KVD_CHECK(prefix.empty() || prefix.ends_with('/'));
  return std::make_unique<Store>(*this, prefix);
}

}  // namespace
}  // namespace s3

absl::StatusOr<std::shared_ptr<S3Bucket>> S3Bucket::Create(
    const std::string& bucket, const std::map<std::string, std::string>& parameters,
    const std::atomic<bool>* stopping) {
  KVD_CHECK(stopping != nullptr);
  s3::Profile profile(s3::ReadEnvironment(), s3::Lookup(parameters, "profile"));
  absl::StatusOr<s3::Endpoint> endpoint = s3::ResolveEndpoint(bucket, parameters, profile);
  if (!endpoint.ok()) return endpoint.status();
  return std::make_shared<s3::Bucket>(bucket, std::move(*endpoint), profile, stopping);
}

}  // namespace kvd::backup
