// Applies GcFilter to a compaction of RocksDB. One per compaction, used by one thread.
#pragma once

#include <rocksdb/compaction_filter.h>

#include <functional>
#include <string>
#include <string_view>

#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/gc_filter.h"

namespace kvd::storage {

// A version in a blob file is judged by its key. Its value is read only if it decides whether older
// versions are dropped, so a compaction reads no blob of a key that has a single version.
class RocksGcFilter : public rocksdb::CompactionFilter {
 public:
  // `state` is the compacted database and outlives the filter. The others are as for GcFilter.
  RocksGcFilter(const View* state, const GcFilter::Bound& safe_point, bool sees_all_levels,
                const GcFilter::Bound& layer_pin, const GcFilter::Intervals& discarded)
      : state_(state),
        safe_point_(safe_point),
        filter_(safe_point, sees_all_levels, layer_pin, discarded) {}

  const char* Name() const override { return "kvd.GcFilter"; }
  bool Filter(int level, const rocksdb::Slice& key, const rocksdb::Slice& value,
              std::string* new_value, bool* value_changed) const override;
  Decision FilterBlobByKey(int level, const rocksdb::Slice& key, std::string* new_value,
                           std::string* skip_until) const override;

 private:
  // Passes `unread_` to the filter with its value, if `key` is an older version of the same key.
  void ReadNewerVersionOf(std::string_view key) const;

  const View* const state_;
  const std::function<Timestamp(GroupId)> safe_point_;
  mutable GcFilter filter_;
  // The previous key, if it is a version in a blob file that was kept without being read.
  mutable std::string unread_;
  mutable GroupId group_;
  mutable Timestamp group_safe_point_;
};

}  // namespace kvd::storage
