// Returns the disk space of an erased replica. An idle store would never flush or compact the range
// deletions that erased it.
#pragma once

#include <rocksdb/db.h>

#include "server/daemon/disk/databases.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::server {

inline void CompactErasedGroup(Databases* databases, GroupId group) {
  // The keys of both databases begin with the group's ID.
  auto [begin, end] = storage::GroupBounds(group);
  rocksdb::Slice first(begin), last(end);
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  for (rocksdb::DB* db : {databases->engine()->db(), databases->log()->db()})
    (void)db->CompactRange(options, &first, &last);
}

}  // namespace kvd::server
