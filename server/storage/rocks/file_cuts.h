// Chooses where compactions end SST files, so that bulk rows are written only once. RocksDB ingests
// a file into its last level only if no file there spans its keys, and rewrites it when a file of a
// higher level does. Thread-safe.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/sst_partitioner.h>

#include <memory>
#include <string>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::storage {

// A file ends before the staged blocks of a group, and before the latest gap.
class FileCuts final : public rocksdb::SstPartitionerFactory {
 public:
  // If no key is stored in [first, last], cuts the file of the last level that spans this range.
  // Waits for compactions. A failure only costs a later rewrite, so it is not reported.
  void MakeGap(rocksdb::DB* db, const std::string& first, const std::string& last);

  const char* Name() const override { return "kvd.FileCuts"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& context) const override;

 private:
  mutable Mutex mutex_;
  std::string gap_ ABSL_GUARDED_BY(mutex_);  // its first key; empty: none
};

}  // namespace kvd::storage
