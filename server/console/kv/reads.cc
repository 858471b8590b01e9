#include "server/console/kv/reads.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/types/page_token.h"
#include "proto/types/timestamp.h"
#include "server/console/kv/responses.h"

namespace kvd::console {
namespace {

class ValueRead final : public KvExchange {
 public:
  ValueRead(const std::string& key, Preconditions conditions) : conditions_(std::move(conditions)) {
    request_.set_key(key);
  }

  KvCall Begin() override { return {"Kv/Get", &request_, &response_}; }

  KvStep OnSuccess() override {
    if (!response_.found()) return KeyNotFound(request_.key());
    v1::Version& found = *response_.mutable_version();
    if (!conditions_.MatchHolds(found.version()))
      return PreconditionFailure(conditions_, found.version());
    service::HttpFields fields;
    fields.emplace_back("ETag", EntityTagOf(found.version()));
    if (found.expires_at() != 0)
      fields.emplace_back("Kvd-Expires-At", ExpiryText(found.expires_at()));
    if (!conditions_.Hold(found.version()))
      return service::HttpResponse{.code = 304, .fields = fields};
    return service::HttpResponse{200, "application/octet-stream", std::move(*found.mutable_value()),
                                 fields};
  }

 private:
  const Preconditions conditions_;
  v1::GetRequest request_;
  v1::GetResponse response_;
};

class TtlRead final : public KvExchange {
 public:
  explicit TtlRead(const std::string& key) {
    request_.set_key(key);
    request_.set_without_value(true);
  }

  KvCall Begin() override { return {"Kv/Get", &request_, &response_}; }

  KvStep OnSuccess() override {
    if (!response_.found()) return KeyNotFound(request_.key());
    return JsonObjectResponse(absl::StrCat(R"("ttl_ms":)", TtlJson(), ",",
                                           JsonVersionMember(response_.version().version())));
  }

 private:
  std::string TtlJson() const {
    if (response_.ttl_ms() != 0) return absl::StrCat(response_.ttl_ms());
    // During an upgrade, the leader may be a store that reports only the expiry time.
    const uint64_t end = MillisOf(Timestamp(response_.version().expires_at()));
    const uint64_t now = MillisOf(Timestamp(response_.read_timestamp()));
    return end == 0 ? "null" : absl::StrCat(std::max(end, now + 1) - now);
  }

  v1::GetRequest request_;
  v1::GetResponse response_;
};

// Buffers its page, so that a failed scan has an error status and never a truncated body.
class Listing final : public KvExchange {
 public:
  explicit Listing(v1::ScanRequest scan) : request_(std::move(scan)), rows_left_(request_.limit()) {
    request_.set_limit(rows_left_ + 1);  // the extra row shows whether another page follows
  }

  KvCall Begin() override { return {"Kv/Scan", &request_, &response_}; }

  bool OnResponse() override {
    constexpr size_t kPageBytes = 1 << 20;
    for (const v1::ScanResponse::Row& row : response_.rows()) {
      more_ = rows_left_ == 0 || rows_.size() >= kPageBytes;
      if (more_) break;
      Add(row);
    }
    if (response_.done()) return true;
    // Looking ahead would read each large value twice.
    more_ = more_ || rows_.size() >= kPageBytes;
    return !more_;
  }

  KvStep OnSuccess() override {
    std::string members = absl::StrCat(R"("rows":[)", std::exchange(rows_, {}), "]");
    if (more_) {
      absl::StrAppend(
          &members, ",",
          JsonBytesMember("next_page_token", PageTokenAfter(last_key_, request_.reverse())));
    }
    return JsonObjectResponse(members);
  }

 private:
  void Add(const v1::ScanResponse::Row& row) {
    const v1::Version& version = row.version();
    absl::StrAppend(&rows_, rows_.empty() ? "{" : ",{", JsonBytesMember("key", row.key()), ",");
    if (!request_.keys_only())
      absl::StrAppend(&rows_, JsonBytesMember("value", version.value()), ",");
    if (version.expires_at() != 0)
      absl::StrAppend(&rows_, JsonBytesMember("expires_at", ExpiryText(version.expires_at())), ",");
    absl::StrAppend(&rows_, JsonVersionMember(version.version()), "}");
    last_key_ = row.key();
    --rows_left_;
  }

  v1::ScanRequest request_;
  v1::ScanResponse response_;
  uint64_t rows_left_;
  std::string rows_;  // as JSON
  std::string last_key_;
  bool more_ = false;
};

class KeyCount final : public KvExchange {
 public:
  explicit KeyCount(const KeyRange& range) : request_(ScanRequestFor(range)) {
    request_.set_count_only(true);
  }

  KvCall Begin() override { return {"Kv/Scan", &request_, &response_}; }
  KvStep OnSuccess() override {
    return JsonObjectResponse(absl::StrCat(R"("count":)", response_.count()));
  }

 private:
  v1::ScanRequest request_;
  v1::ScanResponse response_;
};

}  // namespace

v1::ScanRequest ScanRequestFor(const KeyRange& range) {
  v1::ScanRequest scan;
  scan.mutable_range()->set_start(range.start);
  scan.mutable_range()->set_end(range.end);
  return scan;
}

KvExchangePtr MakeValueRead(const std::string& key, Preconditions conditions) {
  return std::make_unique<ValueRead>(key, std::move(conditions));
}

KvExchangePtr MakeTtlRead(const std::string& key) { return std::make_unique<TtlRead>(key); }

KvExchangePtr MakeListing(v1::ScanRequest scan) {
  return std::make_unique<Listing>(std::move(scan));
}

KvExchangePtr MakeKeyCount(const KeyRange& range) { return std::make_unique<KeyCount>(range); }

}  // namespace kvd::console
