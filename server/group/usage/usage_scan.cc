#include "server/group/usage/usage_scan.h"

#include <algorithm>
#include <utility>

#include "proto/types/error.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

bool UsageScan::Step() {
  constexpr uint64_t kStepBytes = 256 << 10;
  if (iterator_ == nullptr) {
    auto [begin, end] = storage::VersionBounds(group_, range_);
    iterator_ = view_->SeekFirst({.lower = begin, .upper = end, .fill_cache = false});
  }
  for (uint64_t until = read_bytes_ + kStepBytes; iterator_->Valid(); iterator_->Next()) {
    if (read_bytes_ >= until) return true;
    if (!Count(iterator_->key(), iterator_->value())) break;
  }
  status_.Update(iterator_->status());
  iterator_.reset();
  return false;
}

bool UsageScan::Count(std::string_view engine_key, std::string_view value) {
  std::optional<storage::Version> version = storage::DecodeVersion(value);
  bool first = !storage::IsVersionOf(versions_prefix_, engine_key);
  if (!version || (first && !storage::AssignUserKey(engine_key, &key_))) {
    status_ = CorruptionError("a stored version is malformed", engine_key);
    return false;
  }
  if (first && read_bytes_ >= bytes_max_) {
    result_.next_key = key_;
    return false;
  }
  if (first) {
    versions_prefix_ = storage::PrefixOf(engine_key);
    newer_ = Timestamp();
  }
  uint64_t bytes = VersionBytes(key_, version->value);
  read_bytes_ += bytes;
  Timestamp written = storage::TimestampOf(engine_key);
  Timestamp replaced;
  if (version->kind != storage::VersionKind::kOutcome) replaced = std::exchange(newer_, written);
  if (!replaced && version->IsLiveAt(horizons_.now)) {
    result_.usage.live += bytes;
    // A value from cluster version 1 expires without a write. Its segment must age at that time.
    if (version->expiry && storage::EndOf(version->expiry) == 0) {
      uint64_t millis = std::max(MillisOf(version->expiry), kRecentHistoryMillis);
      result_.oldest_recent =
          std::min(result_.oldest_recent, TimestampFromMillis(millis - kRecentHistoryMillis));
    }
  } else {
    AddHistory(bytes,
               replaced && version->kind == storage::VersionKind::kValue ? replaced : written);
  }
  return true;
}

void UsageScan::AddHistory(uint64_t bytes, Timestamp since) {
  if (since <= horizons_.safe_point) return;
  result_.usage.history += bytes;
  result_.oldest_history = std::min(result_.oldest_history, since);
  if (since <= horizons_.recent) return;
  result_.usage.recent += bytes;
  result_.oldest_recent = std::min(result_.oldest_recent, since);
}

}  // namespace kvd::shard
