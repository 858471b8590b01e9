#include "server/storage/rocks/rocks_gc_filter.h"

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {

bool RocksGcFilter::Filter(int /*level*/, const rocksdb::Slice& key, const rocksdb::Slice& value,
                           std::string* /*new_value*/, bool* /*value_changed*/) const {
  ReadNewerVersionOf(key.ToStringView());
  return filter_.Drops(key.ToStringView(), value.ToStringView());
}

RocksGcFilter::Decision RocksGcFilter::FilterBlobByKey(int /*level*/, const rocksdb::Slice& key,
                                                       std::string* /*new_value*/,
                                                       std::string* /*skip_until*/) const {
  std::string_view version = key.ToStringView();
  ReadNewerVersionOf(version);
  // Without a value the filter drops only a version that a newer one hides.
  if (filter_.Drops(version, {})) return Decision::kRemove;
  if (!IsVersionKey(version)) return Decision::kKeep;
  if (GroupOf(version) != group_) {
    group_ = GroupOf(version);
    group_safe_point_ = safe_point_(group_);
  }
  if (TimestampOf(version) <= group_safe_point_) unread_ = version;
  return Decision::kKeep;
}

// The newer version may be an outcome, which hides nothing. If it is unreadable or has been deleted
// in the meantime, the older version is kept.
void RocksGcFilter::ReadNewerVersionOf(std::string_view key) const {
  if (unread_.empty()) return;
  if (IsVersionOf(PrefixOf(unread_), key)) {
    auto value = state_->Get(unread_);
    if (value.ok() && value->has_value()) filter_.Drops(unread_, **value);
  }
  unread_.clear();
}

}  // namespace kvd::storage
