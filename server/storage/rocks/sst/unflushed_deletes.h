// Knows whether a memtable may hold a tombstone that hides versions. RocksDB's iterators apply
// such tombstones but don't show them, so DirectIterator can't be used until they are flushed.
// Thread-safe.
#pragma once

#include <rocksdb/listener.h>

#include <cstdint>
#include <string_view>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::storage {

// Whether a key of any group's versions space can lie in [first, last].
bool MayHoldVersions(std::string_view first, std::string_view last);

class UnflushedDeletes : public rocksdb::EventListener {
 public:
  // Around each write that deletes versions. `sequence` is at least the last one of the write.
  void BeginWrite();
  void EndWrite(uint64_t sequence);

  // True if [lower, upper) lies in one group's versions space, and all deletes of versions that
  // began before this call are in sorted files.
  bool NoneIn(std::string_view lower, std::string_view upper) const;

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;

 private:
  mutable Mutex mutex_;
  int writing_ ABSL_GUARDED_BY(mutex_) = 0;
  // RocksDB's sequence numbers: no delete is above the first; all up to the second are flushed.
  uint64_t deleted_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t flushed_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kvd::storage
