// Returns the disk space of an erased replica. An idle store would never flush or compact the range
// deletions that erased it.
#pragma once

#include <rocksdb/db.h>

#include "proto/foundation/runtime/thread_worker.h"
#include "server/daemon/disk/databases.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::server {

class CompactErasedGroup : public Job {
 public:
  // `databases` outlives it.
  CompactErasedGroup(Databases* databases, GroupId group) : databases_(databases), group_(group) {}

  bool Step() override {
    // The keys of both databases begin with the group's ID.
    auto [begin, end] = storage::GroupBounds(group_);
    rocksdb::Slice first(begin), last(end);
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    for (rocksdb::DB* db : {databases_->engine()->db(), databases_->log()->db()})
      (void)db->CompactRange(options, &first, &last);
    return false;
  }

 private:
  Databases* const databases_;
  const GroupId group_;
};

}  // namespace kvd::server
