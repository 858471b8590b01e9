// Knows whether a memtable may hold a tombstone that hides versions. RocksDB's iterators apply
// such tombstones but don't show them, so DirectIterator can't be used until they are flushed.
// Thread-safe.
#pragma once

#include <rocksdb/listener.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::storage {

// Whether a key of any group's versions space can lie in [first, last].
bool MayHoldVersions(std::string_view first, std::string_view last);

// The least and the greatest key that some deletes affect.
struct DeletedSpan {
  void Add(std::string_view from, std::string_view to) {
    if (from < first) first = from;
    if (to > last) last = to;
  }

  std::string first;
  std::string last;
};

class UnflushedDeletes : public rocksdb::EventListener {
 public:
  // Around each write that deletes versions. `sequence` is at least the last one of the write.
  void BeginWrite();
  void EndWrite(DeletedSpan span, uint64_t sequence);

  // True if [lower, upper) lies in one group's versions space, and all deletes in it that began
  // before this call are in SST files.
  bool NoneIn(std::string_view lower, std::string_view upper) const;

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;

 private:
  struct Write {
    DeletedSpan span;
    uint64_t sequence = 0;  // RocksDB's; no delete of the write is above it
  };

  mutable Mutex mutex_;
  int writing_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<Write> writes_ ABSL_GUARDED_BY(mutex_);  // all are above `flushed_`
  uint64_t flushed_ ABSL_GUARDED_BY(mutex_) = 0;       // all writes up to it are flushed
};

}  // namespace kvd::storage
