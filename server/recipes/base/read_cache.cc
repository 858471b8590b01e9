#include "server/recipes/base/read_cache.h"

#include <algorithm>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {
namespace {

void SetSnapshot(uint64_t timestamp, v1::ReadOptions* read) {
  read->set_consistency(v1::ReadOptions::SNAPSHOT);
  read->set_timestamp(timestamp);
}

}  // namespace

absl::Status PendingStatus() { return absl::Status(absl::StatusCode::kCancelled, ""); }

void ReadCache::Reset(uint64_t snapshot) {
  KVD_CHECK(!pending_);
  snapshot_ = snapshot;
  keys_.clear();
  scans_.clear();
  responses_.clear();
  bytes_ = 0;
  failure_ = absl::OkStatus();
}

void ReadCache::Assume(const v1::TransactionPlan& plan) {
  for (const v1::PlannedRead& read : plan.reads()) {
    if (read.end().empty()) {
      StoredKey& stored = keys_[read.key()];
      if (read.rows().empty()) continue;
      stored.version.emplace().set_value(read.rows(0).value());
      bytes_ += read.rows(0).value().size();
      continue;
    }
    OpenScan& scan =
        scans_[{read.key(), read.end(), read.limit(), read.reverse()}] = {.done = true};
    for (const v1::PlannedRead::Row& given : read.rows()) {
      v1::ScanResponse::Row& row = scan.result.rows.emplace_back();
      row.set_key(given.key());
      row.mutable_version()->set_value(given.value());
    }
  }
}

bool ReadCache::Send(RequestItem request, std::function<void(ResponseItem)> store) {
  MutableHeaderOf(&request)->set_owner(owner_);
  pending_ = sending_ = true;
  context_.execute(std::move(request),
                   lifetime_.Bind([this, store = std::move(store)](ResponseItem response) {
                     pending_ = false;
                     store(std::move(response));
                     // A copy, because the callback may destroy this cache.
                     if (!sending_) std::function<void()>{arrived_}();
                   }));
  sending_ = false;
  return !pending_;
}

absl::StatusOr<size_t> ReadCache::Fetch(absl::Span<const std::string> keys, size_t keys_min,
                                        size_t bytes_max) {
  for (size_t known = 0;;) {
    if (pending_) return PendingStatus();
    if (!failure_.ok()) return failure_;
    while (known < keys.size() && keys_.contains(keys[known])) ++known;
    if (known == keys.size() || (known >= keys_min && bytes_ >= bytes_max)) return known;
    const size_t count_max = keys_per_request_ != 0 ? keys_per_request_ : kMultiGetKeysMax;
    std::vector<std::string> missing;
    missing.reserve(std::min(keys.size() - known, count_max));
    for (size_t i = known; i < keys.size() && missing.size() < count_max; ++i) {
      if (i == known || !keys_.contains(keys[i])) missing.push_back(keys[i]);
    }
    RequestItem request;
    request.mutable_multi_get()->mutable_keys()->Add(missing.begin(), missing.end());
    if (snapshot_ != 0) SetSnapshot(snapshot_, request.mutable_multi_get()->mutable_read());
    Send(std::move(request), [this, missing = std::move(missing)](ResponseItem response) mutable {
      StoreKeys(std::move(missing), std::move(response));
    });
  }
}

void ReadCache::StoreKeys(std::vector<std::string> keys, ResponseItem response) {
  const absl::Status error = service::ErrorOf(response);
  if (absl::IsInvalidArgument(error) && keys.size() > 1) {
    keys_per_request_ = keys.size() / 2;  // The values exceed the size of one response.
    return;
  }
  failure_ = error;
  if (error.ok() && std::ssize(keys) != response.multi_get().items_size())
    failure_ = absl::InternalError("a store's response does not match the requested keys");
  if (!failure_.ok()) return;
  auto item = response.mutable_multi_get()->mutable_items()->begin();
  for (std::string& key : keys) {
    StoredKey& stored = keys_[std::move(key)];
    stored.read_at = response.multi_get().read_timestamp();
    bytes_ += item->version().value().size();
    if (item->found()) stored.version = std::move(*item->mutable_version());
    ++item;
  }
}

absl::StatusOr<const ScanResult*> ReadCache::Scan(const ScanSpec& spec) {
  if (pending_) return PendingStatus();
  auto [entry, added] = scans_.try_emplace(spec);
  OpenScan& scan = entry->second;
  if (added) {
    scan.rest.mutable_range()->set_start(spec.start);
    scan.rest.mutable_range()->set_end(spec.end);
    scan.rest.set_limit(spec.limit);
    scan.rest.set_reverse(spec.reverse);
    scan.rest.set_keys_only(spec.keys_only);
    scan.rest.set_probe(spec.probe);
    if (const uint64_t timestamp = spec.timestamp != 0 ? spec.timestamp : snapshot_; timestamp != 0)
      SetSnapshot(timestamp, scan.rest.mutable_read());
    scan.done = spec.start >= spec.end;
  }
  while (failure_.ok() && !scan.done) {
    RequestItem request;
    *request.mutable_scan() = scan.rest;
    auto store = [this, &key = entry->first, &scan](ResponseItem response) {
      StorePage(key, &scan, std::move(response));
    };
    if (Yield() || !Send(std::move(request), store)) return PendingStatus();
  }
  if (!failure_.ok()) return failure_;
  return &scan.result;
}

void ReadCache::StorePage(const ScanSpec& spec, OpenScan* scan, ResponseItem response) {
  failure_ = service::ErrorOf(response);
  if (!failure_.ok()) return;
  v1::ScanResponse& page = *response.mutable_scan();
  std::vector<v1::ScanResponse::Row>& rows = scan->result.rows;
  for (v1::ScanResponse::Row& row : *page.mutable_rows()) {
    scan->bytes += row.key().size() + row.version().value().size();
    rows.push_back(std::move(row));
  }
  rows_since_yield_ += static_cast<size_t>(page.rows_size());
  const bool full = spec.limit != 0 && rows.size() >= spec.limit;
  KeyRange part{scan->rest.range().start(), scan->rest.range().end()};
  if (full || !page.done()) {
    const std::string& bound = full ? rows.back().key() : page.resume_key();
    if (spec.reverse) part.start = bound;
    if (!spec.reverse) part.end = full ? bound + '\0' : bound;
  }
  if (part.start < part.end) scan->result.parts.emplace_back(part, page.read_timestamp());
  scan->done = full || page.done();
  if (scan->done) return;
  scan->done = scan->result.truncated = spec.bytes_max != 0 && scan->bytes >= spec.bytes_max;
  if (spec.limit != 0) scan->rest.set_limit(spec.limit - rows.size());
  service::ContinueBehind(page, &scan->rest);
}

bool ReadCache::Yield() {
  constexpr size_t kRowsPerTurn = 2'000;
  if (rows_since_yield_ < kRowsPerTurn) return false;
  rows_since_yield_ = 0;
  pending_ = true;
  context_.loop->Post(lifetime_.Bind([this] {
    pending_ = false;
    std::function<void()>{arrived_}();
  }));
  return true;
}

absl::StatusOr<const ResponseItem*> ReadCache::Execute(RequestItem request) {
  if (pending_) return PendingStatus();
  auto [entry, added] = responses_.try_emplace(request.SerializeAsString());
  auto store = [&stored = entry->second](ResponseItem response) { stored = std::move(response); };
  if (added && !Send(std::move(request), store)) return PendingStatus();
  return &entry->second;
}

}  // namespace kvd::served
